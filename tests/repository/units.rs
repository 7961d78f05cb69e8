//! The systemd units allow for what the manual says of their commands.

use crate::documents::read;

/// The longest time that `quorate qdevice run` takes to stop, in seconds.
const LONGEST_STOP: u32 = 80;

/// systemd's default depends on the distribution, and killing the device can crash corosync.
#[test]
fn quorum_device_is_not_killed_while_it_waits_for_its_registration() {
    assert!(read("docs/operations/command.md").contains(&format!("up to {LONGEST_STOP} s")));
    let unit = read("packaging/systemd/quorate-qdevice.service");
    let (_, service) = unit.split_once("\n[Service]\n").unwrap();
    let mut settings = service.lines().take_while(|line| !line.starts_with('['));
    let timeout = settings.find_map(|line| line.strip_prefix("TimeoutStopSec="));
    let seconds: u32 = timeout.expect("the unit sets TimeoutStopSec").parse().unwrap();
    assert!(seconds > LONGEST_STOP, "{seconds}");
}
