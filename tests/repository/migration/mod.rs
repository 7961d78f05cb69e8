//! Searching our documentation for a name of the C libraries finds its successor.

use std::collections::BTreeSet;
use std::fs;

mod aliases;

use quorate_tests::root;

use crate::documents::read;

/// The pages with the tables for those who port a program.
fn tables() -> String {
    let pages = [
        "docs/library/migration.md",
        "crates/cfg/README.md",
        "crates/cmap/README.md",
        "crates/cpg/README.md",
        "crates/quorum/README.md",
    ];
    pages.map(read).concat()
}

/// The names of C in the manual's tables, and the start of those that end in a star.
fn c_names() -> BTreeSet<String> {
    let text = [tables(), read("docs/library/confd.md")].concat();
    let rows = text.lines().filter(|line| line.starts_with('|'));
    let words = rows.flat_map(|row| row.split('`').skip(1).step_by(2)).filter_map(|code| {
        let code = code.strip_prefix("struct ").unwrap_or(code);
        code.split(|c: char| !(c.is_ascii_alphanumeric() || c == '_')).next()
    });
    let of_c = [
        "votequorum_",
        "VOTEQUORUM_",
        "quorum_",
        "QUORUM_",
        "cpg_",
        "CPG_",
        "cmap_",
        "CMAP_",
        "corosync_cfg_",
        "corosync_knet_",
        "COROSYNC_CFG_",
        "CFG_",
        "CS_TRACK",
        "confd_",
        "CONFD_",
        "HA_INFO_",
        "STATE_",
    ];
    let is_ours = ["confd_ha", "votequorum"];
    words
        .filter(|word| of_c.iter().any(|start| word.starts_with(start)))
        .filter(|word| !is_ours.contains(word))
        .map(str::to_owned)
        .collect()
}

#[test]
fn every_name_of_c_is_an_alias() {
    let (names, aliases) = (c_names(), aliases::findable(&root().join("crates")));
    assert!(names.len() > 60, "{names:?}");
    let missing: Vec<_> = names
        .iter()
        .filter(|name| match name.strip_suffix('_') {
            Some(_) => !aliases.iter().any(|alias| alias.starts_with(name.as_str())),
            None => !aliases.contains(*name),
        })
        .collect();
    assert!(missing.is_empty(), "{missing:#?}");
}

/// The functions, types and constants that a header of corosync declares, by the form of their names.
fn declared(header: &str, of_library: &[&str]) -> BTreeSet<String> {
    let code = header.split("/*").map(|part| part.split_once("*/").map_or(part, |(_, code)| code));
    let is_of_name = |c: char| c.is_ascii_alphanumeric() || c == '_';
    let mut names = BTreeSet::new();
    for code in code {
        let mut before = "";
        for (at, _) in code.match_indices(is_of_name) {
            if code[..at].ends_with(is_of_name) {
                continue;
            }
            let (name, after) =
                code[at..].split_at(code[at..].find(|c| !is_of_name(c)).unwrap_or(code.len() - at));
            let is_constant = !name.contains(|c: char| c.is_ascii_lowercase());
            let is_declared = is_constant
                || name.ends_with("_t")
                || before == "struct"
                || after.trim_start().starts_with('(');
            let is_guard = name.ends_with("_H_DEFINED");
            if is_declared && !is_guard && of_library.iter().any(|start| name.starts_with(start)) {
                names.insert(name.to_owned());
            }
            before = name;
        }
    }
    names
}

#[test]
fn the_tables_are_complete() {
    let table = tables();
    let groups: Vec<_> = table
        .split('`')
        .filter_map(|code| code.strip_suffix('*'))
        .filter(|all| all.len() > 5)
        .collect();
    for (header, of_library) in [
        ("cpg", &["cpg_", "CPG_"][..]),
        ("cmap", &["cmap_", "CMAP_"]),
        ("quorum", &["quorum_", "QUORUM_"]),
        ("cfg", &["corosync_", "COROSYNC_", "CFG_"]),
        ("votequorum", &["votequorum_", "VOTEQUORUM_"]),
    ] {
        let Ok(text) = fs::read_to_string(format!("/usr/include/corosync/{header}.h")) else {
            quorate_fixtures::live::skip("install the -dev packages of corosync's libraries");
            return;
        };
        let declared = declared(&text, of_library);
        assert!(declared.len() > 15, "{declared:?}");
        let has_row = |name: &&String| {
            table.contains(&format!("`{name}`"))
                || table.contains(&format!("`struct {name}`"))
                || groups.iter().any(|start| name.starts_with(start))
        };
        let missing: Vec<_> = declared.iter().filter(|name| !has_row(name)).collect();
        assert!(missing.is_empty(), "{header}.h: {missing:#?}");
    }
}
