//! The example that speaks to another service of corosync with the engine alone.

#[path = "../../../crates/qbipc/examples/cmap.rs"]
#[expect(dead_code, reason = "its main function is not called")]
mod cmap;

use quorate_tests::live::on_live_nodes;

#[test]
fn the_example_lists_the_same_keys_as_cmapctl() {
    on_live_nodes(|node| {
        let output = node.namespace().command("corosync-cmapctl").arg("totem.").output().unwrap();
        let text = String::from_utf8(output.stdout).unwrap();
        let expected: Vec<_> = text.lines().filter_map(|line| line.split(' ').next()).collect();
        assert!(expected.contains(&"totem.version"), "{text}");
        let mut keys = Vec::new();
        node.run(async || cmap::list("totem.".into(), |key, _| keys.push(key)).await.unwrap());
        assert_eq!(keys, expected);
    });
}
