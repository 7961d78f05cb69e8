//! The socket names of a daemon's services.
//!
//! corosync uses the plain names. A fake, a proxy or a replay with a custom `NAME` serves votequorum
//! under `NAME`, and every other service under `NAME-SERVICE`. Clients and servers both take their
//! names from here. The services' requests share their numbers, so a daemon would execute a request
//! that reaches the wrong socket.

const VOTEQUORUM: &str = "votequorum";

/// The services whose sockets have a suffix beside a custom name.
const SUFFIXED: [&str; 4] = ["cfg", "cmap", "cpg", "quorum"];

/// Returns whether `name` is that of a service of corosync.
pub fn is_corosync(name: &str) -> bool {
    name == VOTEQUORUM || SUFFIXED.contains(&name)
}

/// Returns the socket name of `service` on the daemon that has a socket called `name`.
pub fn sibling_name(name: &str, service: &str) -> String {
    if is_corosync(name) {
        service.to_owned()
    } else if service == VOTEQUORUM {
        custom_name(name).to_owned()
    } else {
        format!("{}-{service}", custom_name(name))
    }
}

/// Removes the suffixes of services, but never so far that a custom name becomes one of corosync's.
fn custom_name(mut name: &str) -> &str {
    while let Some((rest, suffix)) = name.rsplit_once('-') {
        if !SUFFIXED.contains(&suffix) || rest.is_empty() || is_corosync(rest) {
            break;
        }
        name = rest;
    }
    name
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sockets(name: &str) -> [String; 5] {
        [VOTEQUORUM, "cfg", "cmap", "cpg", "quorum"].map(|service| sibling_name(name, service))
    }

    #[test]
    fn each_socket_of_a_daemon_leads_to_all_others() {
        for (name, expected) in [
            ("cmap", ["votequorum", "cfg", "cmap", "cpg", "quorum"]),
            ("fake", ["fake", "fake-cfg", "fake-cmap", "fake-cpg", "fake-quorum"]),
            ("my-quorum-cpg", ["my", "my-cfg", "my-cmap", "my-cpg", "my-quorum"]),
            (
                "cfg-cpg",
                ["cfg-cpg", "cfg-cpg-cfg", "cfg-cpg-cmap", "cfg-cpg-cpg", "cfg-cpg-quorum"],
            ),
        ] {
            assert_eq!(sockets(name), expected);
            expected.iter().for_each(|socket| assert_eq!(sockets(socket), expected));
        }
    }
}
