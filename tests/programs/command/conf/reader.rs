//! What the reader accepts, and that corosync agrees.

use quorate_codec::cmap::Value;
use quorate_codec::cmap::conf::{Conf, MAX_LEN};
use quorate_fixtures::live::{Namespace, available};

use super::edited;

const BASE: &str = "totem {
  version: 2
  cluster_name: test
}
nodelist {
  node {
    ring0_addr: 127.0.0.1
    nodeid: 1
  }
  node {
    ring0_addr: 127.0.0.2
    nodeid: 2
  }
}
quorum {
  provider: corosync_votequorum
}
logging {
  to_syslog: no
}
";

fn read(text: impl AsRef<[u8]>) -> Result<Conf, String> {
    let conf = Conf::parse(text.as_ref()).map_err(|error| error.to_string())?;
    conf.check().map(|()| conf).map_err(|error| error.to_string())
}

/// Other ways to write `BASE`.
fn equivalent() -> Vec<Vec<u8>> {
    let texts = [
        BASE.into(),
        BASE.replace('\n', "\r\n"),
        BASE.replace('\n', " \t\n\n").replace("  ", "\t"),
        BASE.replace(": ", ":").replace(" {", "{"),
        BASE.replace(": ", " : ").replace(" {", ": {"),
        BASE.trim_end().into(),
        edited(BASE, "version: 2", "version: 3\n# version: {\nversion: +02"),
        format!("{}\n{BASE}", "#".repeat(510)),
        format!("{BASE}{}{}", "a {\n".repeat(127), "}\n".repeat(127)),
    ];
    let latin1 = [&b"# caf\xe9\n"[..], BASE.as_bytes()].concat();
    texts.into_iter().map(String::into_bytes).chain([latin1]).collect()
}

/// Files that `corosync -t` rejects, and how the reader's message begins.
fn rejected() -> Vec<(Vec<u8>, &'static str)> {
    let totem = |lines: &str| edited(BASE, "test\n", &format!("test\n{lines}\n"));
    let texts = [
        (String::new(), "the file has no settings"),
        (format!("\u{feff}{BASE}"), "line 1: corosync does not accept a byte order mark"),
        (BASE.replace('\n', "\r"), "line 1: the lines end with CR"),
        (format!("{BASE}}}"), "line 21: unexpected closing brace"),
        (edited(BASE, "test\n}", "test"), "line 1: missing closing brace of section \"totem\""),
        (edited(BASE, "totem {", "totem\n{"), "line 1: expected `key: value`"),
        (edited(BASE, "totem {", "totem { # a"), "line 1: \"# a\" follows `{`"),
        (edited(BASE, "test\n}", "test\n} # a"), "line 4: `}` must be on its own line"),
        (totem("token = 1"), "line 4: expected `key: value`"),
        (totem("token: 1000 # ms"), "line 4: token must be an integer from 0 to 4294967295"),
        (totem("token: -1"), "line 4: token must be an integer"),
        (totem("token: 29"), "line 4: totem.token must be at least 30 ms"),
        (totem("\u{a0}token: 1000"), r#"line 4: "totem.\xc2\xa0token" is not a valid key"#),
        (totem("a: b\0c"), "line 4: the line has a NUL byte"),
        (totem("crypto_hash: SHA256"), "line 4: crypto_hash must be one of none, md5"),
        (totem("crypto_cipher: aes256"), "totem.crypto_hash must not be none"),
        (totem("transport: tcp"), "line 4: totem.transport must be knet, udpu or udp"),
        (totem(&"#".repeat(511)), "line 4: the line is longer than 510 bytes"),
        (format!("{BASE}{}{}", "a {\n".repeat(128), "}\n".repeat(128)), "line 148: with its sec"),
        (edited(BASE, "nodeid: 2", "nodeid: 1"), "line 12: Nodeid 1 appears twice, also in line 8"),
        (edited(BASE, "nodeid: 2", ""), "line 11: with knet, the node needs a nodeid"),
        (edited(BASE, "0.2", "0.2 # b"), "line 11: nodelist.node.1.ring0_addr is no address"),
        (edited(BASE, "0.2", "0.2\nring1_addr: 127.0.1.2"), "line 11: the node has the links"),
        (edited(BASE, "syslog: no", "syslog: 0"), "line 19: logging.to_syslog must be one of"),
        (format!("{BASE}uidgid {{\nuser: 1\n}}"), "line 22: `uidgid` can have only uid and gid"),
    ];
    let utf16 = "\u{feff}".encode_utf16().chain(BASE.encode_utf16()).flat_map(u16::to_le_bytes);
    let texts = texts.into_iter().map(|(text, message)| (text.into_bytes(), message));
    texts.chain([(utf16.collect(), "line 1: the file is UTF-16")]).collect()
}

#[test]
fn the_form_does_not_change_the_settings() {
    let values = |conf: Conf| -> Vec<_> {
        conf.settings().map(|(key, setting)| (key.clone(), setting.value.clone())).collect()
    };
    let expected = values(read(BASE).unwrap());
    assert_eq!(expected[2], ("nodelist.node.0.ring0_addr".parse().unwrap(), "127.0.0.1".into()));
    assert_eq!(expected.last().unwrap().1, Value::U32(2));
    for text in equivalent() {
        assert_eq!(read(&text).map(values).as_ref(), Ok(&expected), "{}", text.escape_ascii());
    }
}

#[test]
fn errors_name_the_line_and_the_cause() {
    for (text, expected) in rejected() {
        let message = read(text).unwrap_err();
        assert!(message.starts_with(expected), "{message:?} is not {expected:?}");
    }
    assert_eq!(read(vec![b'\n'; MAX_LEN + 1]).unwrap_err(), "exceeds the limit of 1048576 bytes");
}

#[test]
fn corosync_agrees() {
    if !available(&["corosync"]) {
        return;
    }
    let (namespace, file) = (Namespace::new(), tempfile::NamedTempFile::new().unwrap());
    for text in equivalent().into_iter().chain(rejected().into_iter().map(|(text, _)| text)) {
        std::fs::write(&file, &text).unwrap();
        let output = namespace.command("corosync").arg("-tc").arg(file.path()).output().unwrap();
        let shown = text.escape_ascii();
        assert_eq!(output.status.success(), read(&text).is_ok(), "{shown}: {output:?}");
    }
}
