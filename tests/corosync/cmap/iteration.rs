//! Keys, in the order of their bytes, while the map changes.

use quorate::cmap::{Client, Key, ValueType};

use quorate_tests::live::on_live_nodes;

#[test]
fn prefixes_are_plain() {
    on_live_nodes(|node| {
        node.run(async || {
            let client = Client::connect().await.unwrap();
            for key in ["test.b", "test.a", "tesla", "test"] {
                client.set(key, 1u8).await.unwrap();
            }
            let list = async |prefix| {
                let keys = client.keys(prefix).await.unwrap().collect().await.unwrap();
                keys.iter().map(Key::to_string).collect::<Vec<_>>()
            };
            assert_eq!(list("tes").await, ["tesla", "test", "test.a", "test.b"]);
            assert_eq!(list("test.").await, ["test.a", "test.b"]);
            assert!(list("zzz").await.is_empty());
            let all = list("").await;
            assert!(all.len() > 50 && all.is_sorted());
            let mut keys = client.keys("test.a").await.unwrap();
            let found = keys.next().await.unwrap().unwrap();
            assert_eq!((found.key.as_str(), found.value_len), ("test.a", 1));
            assert_eq!(found.value_type, ValueType::U8);
            assert!(keys.next().await.is_none());
            assert!(keys.next().await.is_none());
        });
    });
}

/// More keys than requests are in flight, and iterations that are given up in between.
#[test]
fn long_lists_and_abandoned_ones() {
    on_live_nodes(|node| {
        node.run(async || {
            let client = Client::connect().await.unwrap();
            for number in 0..300u32 {
                client.set(format!("long.{number:03}"), number).await.unwrap();
            }
            for taken in 0..40 {
                let mut keys = client.keys("long.").await.unwrap();
                for number in 0..taken {
                    let found = keys.next().await.unwrap().unwrap();
                    assert_eq!(found.key.as_str(), format!("long.{number:03}"));
                }
            }
            let entries = client.entries("long.").await.unwrap();
            assert_eq!(entries.len(), 300);
            for (number, entry) in (0..300u32).zip(&entries) {
                assert_eq!(entry.key.as_str(), format!("long.{number:03}"));
                assert_eq!(entry.value, number.into());
            }
        });
    });
}
