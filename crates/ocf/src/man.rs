//! The manual page of an agent, `ocf_quorate_confd(7)`.

use roff::{Roff, bold, italic, roman};

use crate::flavour::Flavour;
use crate::meta_data::{Action, actions, long_description, short_description};
use crate::parameters::{Content, PARAMETERS};

/// The page, in the format of `man`.
pub(crate) fn man(flavour: Flavour) -> String {
    let agent = flavour.agent();
    let mut page = Roff::new();
    page.control("TH", [format!("OCF_QUORATE_{}", agent.to_uppercase()).as_str(), "7"])
        .control("SH", ["NAME"])
        .text([roman(format!("ocf_quorate_{agent} - {}", short_description(flavour)))])
        .control("SH", ["DESCRIPTION"])
        .text([roman(long_description(flavour))])
        .control("SH", ["PARAMETERS"]);
    for parameter in PARAMETERS {
        let values = match parameter.content {
            Content::Text => "TEXT".to_owned(),
            Content::Time => "TIME".to_owned(),
            Content::Integer => "NUMBER".to_owned(),
            Content::Boolean => "true|false".to_owned(),
            Content::Select(options) => options.join("|"),
        };
        page.control("TP", []).text([bold(parameter.name), roman("="), italic(values)]);
        let mut text = parameter.long.to_owned();
        if !parameter.default(flavour).is_empty() {
            text += &format!(" Defaults to {}.", parameter.default(flavour));
        }
        page.text([roman(text)]);
    }
    page.control("SH", ["ACTIONS"]);
    for Action { name, timeout, repeated } in actions(flavour) {
        let every = repeated.map(|(interval, role)| format!(", every {interval} as {role}"));
        page.control("TP", [])
            .text([bold(name)])
            .text([roman(format!("timeout {timeout}{}", every.unwrap_or_default()))]);
    }
    page.control("SH", ["SEE ALSO"]).text([roman("crm_mon(8), crm_resource(8), quorate(1)")]);
    page.render()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// `QUORATE_UPDATE=1` rewrites the table.
    #[test]
    fn the_reference_has_the_table_of_parameters() {
        let mut table =
            "| parameter | default | reloadable | meaning |\n|---|---|---|---|\n".to_owned();
        for it in PARAMETERS {
            let default = match (it.default(Flavour::Confd), it.default(Flavour::Nso)) {
                (confd, nso) if confd == nso => confd.to_owned(),
                (confd, nso) => format!("{confd}; NSO: {nso}"),
            };
            let reloadable = if it.is_reloadable { "yes" } else { "" };
            let (first, rest) = it.short.split_at(1);
            let meaning = format!("{}{rest}", first.to_uppercase());
            table += &format!("| `{}` | {default} | {reloadable} | {meaning} |\n", it.name);
        }
        let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/operations/agent.md");
        let page = std::fs::read_to_string(path).unwrap();
        let (before, rest) = page.split_at(page.find("| parameter |").unwrap());
        let expected = format!("{before}{table}\n{}", rest.split_once("\n\n").unwrap().1);
        if std::env::var_os("QUORATE_UPDATE").is_some() {
            std::fs::write(path, &expected).unwrap();
        }
        assert!(
            page == expected,
            "docs/operations/agent.md is out of date: run this with QUORATE_UPDATE=1"
        );
    }
}
