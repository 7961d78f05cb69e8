//! What a daemon answers.

use bytes::Bytes;
use quorate::cmap::{Client, CsError, Error, ErrorKind, Key, Value};

use quorate_tests::live::on_live_nodes;

fn status<T: std::fmt::Debug>(result: Result<T, Error>) -> CsError {
    result.unwrap_err().status().expect("the daemon's answer")
}

fn kind<T: std::fmt::Debug>(result: Result<T, Error>) -> ErrorKind {
    result.unwrap_err().kind()
}

#[test]
fn values_of_every_size() {
    on_live_nodes(|node| {
        node.run(async || {
            let client = Client::connect().await.unwrap();
            for len in [0, 1, 511, 512, 513, 16_384] {
                let bytes = Bytes::from(vec![7; len]);
                client.set("test.bin", bytes.clone()).await.unwrap();
                assert_eq!(client.get::<Bytes>("test.bin").await.unwrap(), bytes, "{len}");
                let text = "x".repeat(len);
                client.set("test.str", text.as_str()).await.unwrap();
                assert_eq!(client.get::<String>("test.str").await.unwrap(), text, "{len}");
            }
            let too_long = Bytes::from(vec![7; 16_385]);
            assert_eq!(kind(client.set("test.bin", too_long).await), ErrorKind::InvalidInput);
            let odd = Value::String(Bytes::from_static(b"\xff\xfe"));
            client.set("test.str", odd.clone()).await.unwrap();
            assert_eq!(client.get::<Value>("test.str").await.unwrap(), odd);
            assert_eq!(kind(client.get::<String>("test.str").await), ErrorKind::InvalidInput);
        });
    });
}

#[test]
fn numbers_are_adjusted_and_wrap() {
    on_live_nodes(|node| {
        node.run(async || {
            let client = Client::connect().await.unwrap();
            client.set("test.u8", 255u8).await.unwrap();
            client.adjust("test.u8", 1).await.unwrap();
            assert_eq!(client.get::<u8>("test.u8").await.unwrap(), 0);
            client.adjust("test.u8", -1).await.unwrap();
            assert_eq!(client.get::<Value>("test.u8").await.unwrap(), Value::U8(255));
            client.set("test.i64", i64::MIN).await.unwrap();
            client.adjust("test.i64", 1000).await.unwrap();
            assert_eq!(client.get::<i64>("test.i64").await.unwrap(), i64::MIN + 1000);
            client.set("test.str", "1").await.unwrap();
            assert_eq!(status(client.adjust("test.str", 1).await), CsError::InvalidParam);
            assert_eq!(status(client.adjust("test.none", 1).await), CsError::NotExist);
        });
    });
}

#[test]
fn what_is_refused() {
    on_live_nodes(|node| {
        node.run(async || {
            let client = Client::connect().await.unwrap();
            assert_eq!(status(client.get::<Value>("test.none").await), CsError::NotExist);
            assert_eq!(client.find::<Value>("test.none").await.unwrap(), None);
            assert_eq!(status(client.delete("test.none").await), CsError::NotExist);
            let version = client.get::<u32>("totem.version").await;
            assert_eq!(version.unwrap(), 2);
            assert_eq!(status(client.set("totem.version", 3u32).await), CsError::Access);
            assert_eq!(status(client.delete("nodelist.node.0.nodeid").await), CsError::Access);
            for key in ["", "ab", "a b c", "ünï"] {
                assert_eq!(kind(client.get::<Value>(key).await), ErrorKind::InvalidInput);
            }
            let longest = Key::new(&"k".repeat(255)).unwrap();
            client.set(&longest, 1u8).await.unwrap();
            assert_eq!(client.get::<u8>(&longest).await.unwrap(), 1);
            client.delete(longest).await.unwrap();
        });
    });
}

#[test]
fn what_corosync_alone_may_write() {
    on_live_nodes(|node| {
        node.run(async || {
            let client = Client::connect().await.unwrap();
            for prefix in [
                "config.reload_in_progress",
                "internal_configuration.",
                "nodelist.",
                "runtime.config.",
                "runtime.services.",
                "system.",
                "totem.transport",
                "uidgid.config.",
            ] {
                // Whether or not there is such a key.
                let key = if prefix.ends_with('.') { &format!("{prefix}test") } else { prefix };
                assert_eq!(status(client.set(key, 1u8).await), CsError::Access, "{key}");
                assert_eq!(status(client.delete(key).await), CsError::Access, "{key}");
                assert_eq!(status(client.adjust(key, 1).await), CsError::Access, "{key}");
            }
            // The names and votes of members are no proof: anyone may write them.
            client.set("runtime.members.9.status", "joined").await.unwrap();
        });
    });
}

#[test]
fn calls_run_at_the_same_time() {
    on_live_nodes(|node| {
        node.run(async || {
            let client = Client::connect().await.unwrap();
            let tasks: Vec<_> = (0..200u32)
                .map(|number| {
                    let client = client.clone();
                    tokio::spawn(async move {
                        let key = format!("test.many.{number}");
                        client.set(key.clone(), number).await.unwrap();
                        assert_eq!(client.get::<u32>(key).await.unwrap(), number);
                    })
                })
                .collect();
            for task in tasks {
                task.await.unwrap();
            }
            let keys = client.keys("test.many.").await.unwrap().collect().await.unwrap();
            assert_eq!(keys.len(), 200);
        });
    });
}
