//! The reader of corosync.conf.

use quorate_codec::cmap::conf::{Conf, Error};
use quorate_codec::cmap::{Key, Value};

use crate::{Memory, Target};

/// No file makes the reader panic. Errors are printable and name a line of the file, and neither
/// line endings nor comments change a setting.
pub const FILE: Target = Target {
    name: "corosync_conf",
    check,
    decode: |bytes| drop(Conf::parse(bytes).map(|conf| conf.check())),
    // A line of three bytes can make a key of 255.
    memory: Memory { per_byte: 256, beside: 16 * 1024 },
};

fn check(bytes: &[u8]) {
    let lines: Vec<_> = bytes.split(|byte| *byte == b'\n').collect();
    let is_line = |line: usize| (1..=lines.len()).contains(&line);
    let parsed = Conf::parse(bytes);
    if let Err(error) = parsed.as_ref().map_err(Error::clone).and_then(Conf::check) {
        assert!(error.line.is_none_or(is_line), "{error}");
        assert!(error.reason.bytes().all(|byte| (b' '..=b'~').contains(&byte)), "{error:?}");
    }
    let Ok(conf) = parsed else { return };
    assert!(conf.settings().all(|(_, setting)| is_line(setting.line)));
    if lines.iter().all(|line| line.len() < 510 && !line.ends_with(b"\r") && !line.contains(&0)) {
        match Conf::parse(&lines.join(&b"\r\n#{\n"[..])) {
            Ok(other) => assert_eq!(values(&other), values(&conf)),
            // The file now exceeds the size limit.
            Err(error) => assert_eq!(error.line, None, "{error}"),
        }
    }
}

fn values(conf: &Conf) -> Vec<(&Key, &Value)> {
    conf.settings().map(|(key, setting)| (key, &setting.value)).collect()
}
