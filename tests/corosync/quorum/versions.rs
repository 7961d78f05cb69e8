//! Daemons that know the models of notifications, and older ones that do not.

use quorate::quorum::{Client, Event, Model, QuorumState, TrackFlags};
use quorate_fixtures::corosync::FakeCorosync;
use quorate_fixtures::corosync::engine::{Config, ServiceName, Version};

use quorate_tests::fake::on_fakes;

pub(crate) async fn connect(fake: &FakeCorosync) -> Client {
    let builder = Client::builder().service(fake.name_of(ServiceName::Quorum));
    builder.server_uids([fake.uid()]).connect().await.unwrap()
}

#[tokio::test]
async fn corosync_3_0_is_followed_in_its_own_form() {
    on_fakes(Config::new([1, 2, 3]).version(Version::V3_0_3), async |fake| {
        let client = connect(fake).await;
        assert!(client.quorate().await.unwrap());
        let mut track = client.track(TrackFlags::CHANGES).await.unwrap();
        assert_eq!(track.model(), Some(Model::V0));
        let mut watch = client.watch().await.unwrap();
        for members in [[1, 2, 3].as_slice(), &[1]] {
            let Event::V0(told) = track.next().await.unwrap().unwrap() else { panic!("model 0") };
            assert_eq!(told.quorate, members.len() > 1);
            assert!(told.members.iter().map(|node| node.get()).eq(members.iter().copied()));
            let is_it = |state: &QuorumState| {
                state.known().is_some_and(|view| view.members == told.members)
            };
            let state = watch.wait_for(is_it).await.unwrap();
            let view = state.known().unwrap();
            assert_eq!((view.quorate, view.ring_seq), (told.quorate, told.ring_seq));
            // It tells neither.
            assert_eq!((view.ring_id, view.left.len(), view.rejoins), (None, 0, 0));
            if members.len() == 3 {
                fake.partition(&[vec![1], vec![2, 3]]).unwrap();
            }
        }
        drop(watch);
        track.stop().await.unwrap();
    })
    .await;
}

#[tokio::test]
async fn later_ones_are_followed_with_model_1() {
    for version in [Version::V3_1_7, Version::Head] {
        on_fakes(Config::new([1, 2]).version(version), async |fake| {
            let track = connect(fake).await.track(TrackFlags::CHANGES).await.unwrap();
            assert_eq!(track.model(), Some(Model::V1));
        })
        .await;
    }
}
