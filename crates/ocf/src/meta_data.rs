//! What the agent says of itself: its parameters and actions, as the OCF's resource agent API 1.1 has them.

use std::fmt::{self, Write};

use crate::flavour::Flavour;
use crate::parameters::{Content, Definition, PARAMETERS};

/// An action, as recommended to whoever configures the resource.
pub(crate) struct Action {
    pub(crate) name: &'static str,
    pub(crate) timeout: &'static str,
    /// How often it is repeated, and in which role.
    pub(crate) repeated: Option<(&'static str, &'static str)>,
}

const fn action(name: &'static str, timeout: &'static str) -> Action {
    Action { name, timeout, repeated: None }
}

const fn monitor(interval: &'static str, role: &'static str) -> Action {
    Action { name: "monitor", timeout: "20s", repeated: Some((interval, role)) }
}

pub(crate) fn actions(flavour: Flavour) -> [Action; 11] {
    // Without a firewall, a promotion waits for a start.
    let (start, stop, promote, demote) = match flavour {
        Flavour::Confd => ("120s", "60s", "120s", "120s"),
        Flavour::Nso => ("600s", "180s", "600s", "180s"),
    };
    [
        action("start", start),
        action("stop", stop),
        // Two monitors of a resource need different intervals.
        monitor("10s", "Promoted"),
        monitor("11s", "Unpromoted"),
        action("promote", promote),
        action("demote", demote),
        action("notify", "60s"),
        action("reload-agent", "20s"),
        action("validate-all", "10s"),
        action("meta-data", "5s"),
        action("status", "20s"),
    ]
}

/// The XML that Pacemaker's tools read.
pub(crate) fn meta_data(flavour: Flavour) -> String {
    let mut xml = String::new();
    write(&mut xml, flavour).expect("a string takes everything");
    xml
}

fn write(xml: &mut String, flavour: Flavour) -> fmt::Result {
    let agent = flavour.agent();
    let version = env!("CARGO_PKG_VERSION");
    // crmsh refuses to read one that names an encoding.
    writeln!(xml, r#"<?xml version="1.0"?>"#)?;
    writeln!(xml, r#"<resource-agent name="{agent}" version="{version}">"#)?;
    writeln!(xml, "<version>1.1</version>")?;
    description(xml, "longdesc", &long_description(flavour))?;
    description(xml, "shortdesc", &short_description(flavour))?;
    writeln!(xml, "<parameters>")?;
    for parameter in PARAMETERS {
        write_parameter(xml, parameter, flavour)?;
    }
    writeln!(xml, "</parameters>\n<actions>")?;
    for Action { name, timeout, repeated } in actions(flavour) {
        write!(xml, r#"<action name="{name}" timeout="{timeout}""#)?;
        if let Some((interval, role)) = repeated {
            write!(xml, r#" interval="{interval}" depth="0" role="{role}""#)?;
        }
        writeln!(xml, "/>")?;
    }
    writeln!(xml, "</actions>\n</resource-agent>")
}

/// One line for lists of agents.
pub(crate) fn short_description(flavour: Flavour) -> String {
    format!("primary and secondary {} with replicated data", flavour.product())
}

/// What the agent is for.
pub(crate) fn long_description(flavour: Flavour) -> String {
    let product = flavour.product();
    format!(
        "Makes one {product} (by Tail-f, now Cisco) of a cluster the primary and the others its secondaries, \
         by {product}'s HA control. A promotable clone: set promotable=true, notify=true and \
         interleave=true. Pacemaker decides who is primary; the agent allows only an in-sync \
         node, and blocks client access to a daemon whose writes would be lost. It needs fencing, and corosync."
    )
}

fn write_parameter(xml: &mut String, parameter: &Definition, flavour: Flavour) -> fmt::Result {
    let Definition { name, content, is_reloadable, short, long, .. } = parameter;
    let default = parameter.default(flavour);
    let reloadable = u8::from(*is_reloadable);
    writeln!(xml, r#"<parameter name="{name}" reloadable="{reloadable}">"#)?;
    description(xml, "longdesc", long)?;
    description(xml, "shortdesc", short)?;
    let (kind, options) = match content {
        Content::Text | Content::Time => ("string", &[][..]),
        Content::Boolean => ("boolean", &[][..]),
        Content::Integer => ("integer", &[][..]),
        Content::Select(options) => ("select", *options),
    };
    write!(xml, r#"<content type="{kind}""#)?;
    if !default.is_empty() {
        write!(xml, r#" default="{}""#, escaped(default))?;
    }
    writeln!(xml, ">")?;
    for option in options {
        writeln!(xml, r#"<option value="{option}"/>"#)?;
    }
    writeln!(xml, "</content>\n</parameter>")
}

fn description(xml: &mut String, element: &str, text: &str) -> fmt::Result {
    writeln!(xml, r#"<{element} lang="en">{}</{element}>"#, escaped(text))
}

fn escaped(text: &str) -> String {
    text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;").replace('"', "&quot;")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn it_is_xml_and_names_every_parameter() {
        for flavour in [Flavour::Confd, Flavour::Nso] {
            let xml = meta_data(flavour);
            let document = roxmltree::Document::parse(&xml).unwrap();
            let names = document.descendants().filter(|node| node.has_tag_name("parameter"));
            let names: Vec<_> = names.filter_map(|node| node.attribute("name")).collect();
            assert_eq!(names.len(), PARAMETERS.len());
            assert!(names.contains(&"token_file"));
        }
    }

    /// Each parameter's name with each fact about it, and the names of the actions.
    fn facts(xml: &str) -> Vec<String> {
        let document = roxmltree::Document::parse(xml).unwrap();
        let mut facts = Vec::new();
        for node in document.root_element().descendants().skip(1) {
            let name = node.ancestors().find_map(|it| it.attribute("name")).unwrap();
            let attributes = node.attributes().filter(|it| it.name() != "timeout");
            facts.extend(attributes.map(|it| format!("{name} {}={}", it.name(), it.value())));
        }
        facts
    }

    #[test]
    fn released_parameters_and_actions_remain() {
        for (flavour, released) in [
            (Flavour::Confd, include_str!("released/35588e6d/confd.xml")),
            (Flavour::Nso, include_str!("released/35588e6d/nso.xml")),
        ] {
            let (now, mut lost) = (facts(&meta_data(flavour)), facts(released));
            lost.retain(|fact| !now.contains(fact));
            assert_eq!(lost, Vec::<String>::new());
        }
    }
}
