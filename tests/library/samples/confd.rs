//! The samples that use only ConfD.

mod readme {
    use confd_ha::{ErrorKind, HaState};

    use crate::samples::harness::{OnFake, Program, evict, fake_confd};

    quorate_tests::from_page! { "README.md",
        async fn main() -> Result<(), confd_ha::Error> {
            let client = confd_ha::Client::builder().on_fake().token("secret").connect().await?;
            let mut events = client.events().subscribe().await?;
            client.be_primary("n1").await?;
            while let Some(event) = events.next().await {
                println!("{}", event?);
            }
            Ok(())
        }
    }

    #[tokio::test(start_paused = true)]
    async fn prints_events_until_confd_stops_even_after_an_eviction() {
        assert_eq!(main().await.unwrap_err().kind(), ErrorKind::Unavailable);
        let confd = fake_confd().start().await.unwrap();
        let mut program = Program::new(main());
        assert_eq!(program.settle().await, ["the node is primary"]);
        assert_eq!(confd.status().state, HaState::Primary);
        evict().await.be_none().await.unwrap();
        assert_eq!(program.settle().await, [confd_ha::HaEvent::IsNone.to_string()]);
        confd.stop().await;
        assert_eq!(program.finish().await.unwrap_err().kind(), ErrorKind::Closed);
    }
}

mod crate_readme {
    use confd_ha::{ErrorCode, ErrorKind, HaEvent, HaState};

    use crate::samples::harness::{OnFake, Program, fake_confd};

    quorate_tests::from_page! { "crates/confd-ha/README.md",
        use confd_ha::{Client, Node, Wait};

        async fn main() -> Result<(), confd_ha::Error> {
            let client = Client::builder().tcp("127.0.0.1:4565").on_fake().token("secret").connect().await?;
            let mut events = client.events().subscribe().await?;

            client.be_secondary("node1", Node::new("node0", "10.0.0.1"), Wait::ForSync).await?;
            println!("{:?}", client.status().await?);

            while let Some(event) = events.next().await {
                println!("{}", event?);
            }
            Ok(())
        }
    }

    #[tokio::test(start_paused = true)]
    async fn fails_without_a_daemon_or_a_primary() {
        assert_eq!(main().await.unwrap_err().kind(), ErrorKind::Unavailable);
        let _confd = fake_confd().start().await.unwrap();
        assert_eq!(main().await.unwrap_err().status(), Some(ErrorCode::HaConnect));
    }

    #[tokio::test(start_paused = true)]
    async fn joins_and_prints_events_until_confd_stops() {
        let confd = fake_confd().peer(Node::new("node0", "10.0.0.1")).start().await.unwrap();
        let mut program = Program::new(main());
        program.settle().await;
        assert_eq!(confd.status().state, HaState::Secondary);
        let reason = ErrorCode::HaNoTick;
        confd.lose_primary(reason);
        assert_eq!(program.settle().await, [HaEvent::NoPrimary { reason }.to_string()]);
        confd.stop().await;
        assert_eq!(program.finish().await.unwrap_err().kind(), ErrorKind::Closed);
    }
}

mod primary_example {
    use confd_ha::Node;

    use crate::samples::harness::{OnFake, Program, fake_confd};

    /// The example's command line and token.
    mod std {
        pub(super) use ::std::error;

        pub(super) mod env {
            pub(crate) fn args() -> impl Iterator<Item = &'static str> {
                ["primary", "node1"].into_iter()
            }

            pub(crate) fn var(_name: &str) -> Result<&'static str, std::env::VarError> {
                Ok("secret")
            }
        }
    }

    quorate_tests::from_page! { "crates/confd-ha/examples/primary.rs",
        use std::env;
        use std::error::Error;

        use confd_ha::{Client, Event, HaEvent};

        async fn main() -> Result<(), Box<dyn Error>> {
            let node = env::args().nth(1).ok_or("which node? give its id")?;
            let token = env::var("CONFD_HA_TOKEN")?;
            let client = Client::builder().from_env().on_fake().token(token).connect().await?;
            let mut events = client.events().subscribe().await?;
            client.be_primary(node).await?;
            while let Some(event) = events.next().await {
                match event? {
                    Event::Ha { event: HaEvent::IsPrimary, .. } => println!("the node is primary"),
                    Event::Ha { event: HaEvent::SecondaryArrived(node), .. } => {
                        println!("{} arrived", node.id);
                    }
                    Event::Ha { event: HaEvent::SecondaryDied(node), .. } => println!("{} died", node.id),
                    Event::Ha { event, .. } => println!("{event:?}"),
                    _ => {}
                }
            }
            Ok(())
        }
    }

    #[tokio::test(start_paused = true)]
    async fn reports_its_secondaries_until_confd_stops() {
        let confd = fake_confd().start().await.unwrap();
        let mut program = Program::new(main());
        assert_eq!(program.settle().await, ["the node is primary"]);
        confd.arrive(Node::new("node2", "10.0.0.2"));
        confd.lose_all(confd_ha::ErrorCode::HaNoTick);
        assert_eq!(program.settle().await, ["node2 arrived", "node2 died"]);
        confd.stop().await;
        program.finish().await.unwrap_err();
    }
}

mod primary {
    use std::time::Duration;

    use confd_ha::{Client, ErrorCode, ErrorKind, Node};
    use quorate_fixtures::confd::FakeConfd;
    use tokio::time::{Instant, sleep};

    use crate::samples::harness::{OnFake, Program, SETTLED, evict, fake_confd};

    quorate_tests::from_page! { "docs/library/confd.md",
        use confd_ha::{Builder, Error, HaState, Monitor, WatchState};

        async fn lead(confd: Builder) -> Result<WatchState, Error> {
            let client = confd.clone().connect().await?;
            client.be_primary("n1").await?;
            confd.set_read_only(false).await?;
            let mut role = Monitor::spawn(client.watch().await?);
            role.wait_for(|now| now.known().is_none_or(|view| view.role != HaState::Primary)).await
        }
    }

    fn builder() -> Builder {
        Client::builder().on_fake().token("secret")
    }

    /// Starts a daemon that is read-only, as `follow` leaves it.
    async fn read_only_confd() -> FakeConfd {
        let confd = fake_confd().start().await.unwrap();
        builder().set_read_only(true).await.unwrap();
        confd
    }

    async fn leading() -> (FakeConfd, Program<'static, Result<WatchState, Error>>) {
        let confd = read_only_confd().await;
        let mut program = Program::new(lead(builder()));
        program.settle().await;
        assert_eq!(confd.status().state, HaState::Primary);
        (confd, program)
    }

    /// Also gives any task that the sample has left behind the time to act.
    async fn assert_left_alone(confd: &FakeConfd) {
        sleep(SETTLED).await;
        assert_eq!(confd.orders(), []);
        assert!(confd.is_read_only());
    }

    #[tokio::test(start_paused = true)]
    async fn accepts_writes_and_goes_on_while_secondaries_come_and_go() {
        let (confd, mut program) = leading().await;
        assert_eq!(confd.write("key", "value"), Ok(()));
        confd.arrive(Node::new("n2", "10.0.0.2"));
        program.settle().await;
        confd.lose_all(ErrorCode::HaNoTick);
        program.settle().await;
        assert_eq!(confd.status().state, HaState::Primary);
    }

    #[tokio::test(start_paused = true)]
    async fn fails_without_a_daemon_and_does_not_promote_one_that_starts_later() {
        let error = Program::new(lead(builder())).finish().await.unwrap_err();
        assert_eq!(error.kind(), ErrorKind::Unavailable);
        assert_left_alone(&read_only_confd().await).await;
    }

    #[tokio::test(start_paused = true)]
    async fn returns_after_a_restart_and_does_not_promote_the_new_daemon() {
        let (confd, program) = leading().await;
        confd.stop().await;
        let confd = read_only_confd().await;
        assert_eq!(program.finish().await.unwrap(), WatchState::Unknown);
        assert_left_alone(&confd).await;
    }

    #[tokio::test(start_paused = true)]
    async fn does_not_repeat_a_promotion_that_a_restart_has_interrupted() {
        let confd = read_only_confd().await;
        confd.hold_orders(true);
        let mut program = Program::new(lead(builder()));
        program.run_for(Duration::from_secs(1)).await;
        confd.stop().await;
        let confd = read_only_confd().await;
        assert!(program.finish().await.unwrap_err().may_have_executed());
        assert_left_alone(&confd).await;
    }

    #[tokio::test(start_paused = true)]
    async fn returns_within_15_s_of_a_hang_after_which_confd_accepts_writes() {
        let (confd, program) = leading().await;
        confd.hang();
        confd.hold_orders(true);
        let hung = Instant::now();
        assert_eq!(program.finish().await.unwrap(), WatchState::Unknown);
        // The paused clock is exact, but for the rounding of timers.
        assert!(hung.elapsed().as_secs() <= 15, "{:?}", hung.elapsed());
        confd.recover();
        confd.hold_orders(false);
        assert_eq!(confd.write("key", "value"), Ok(()));
    }

    #[tokio::test(start_paused = true)]
    async fn does_not_allow_writes_if_the_promotion_times_out() {
        let confd = read_only_confd().await;
        confd.hold_orders(true);
        let error = Program::new(lead(builder())).finish().await.unwrap_err();
        assert_eq!(error.kind(), ErrorKind::Timeout);
        assert!(error.may_have_executed());
        confd.hold_orders(false);
        sleep(SETTLED).await;
        assert!(confd.is_read_only());
    }

    #[tokio::test(start_paused = true)]
    async fn returns_after_an_eviction_and_leaves_the_daemon_to_the_new_controller() {
        let (confd, program) = leading().await;
        let operator = evict().await;
        assert_eq!(program.finish().await.unwrap(), WatchState::Unknown);
        sleep(SETTLED).await;
        assert_eq!(operator.status().await.unwrap().state, HaState::Primary);
        assert_eq!(confd.write("key", "value"), Ok(()));
    }

    #[tokio::test(start_paused = true)]
    async fn returns_when_the_daemon_reports_that_the_role_has_ended() {
        let (confd, program) = leading().await;
        confd.emit(confd_ha::HaEvent::IsNone);
        let state = program.finish().await.unwrap();
        assert_eq!(state.known().map(|view| view.role), Some(HaState::None));
    }
}

mod secondary {
    use confd_ha::{Client, ErrorCode, HaState, Reconnect};
    use quorate_fixtures::confd::{self, FakeConfd, Quirk};

    use crate::samples::harness::{OnFake, Program, SETTLED, evict, fake_confd};

    quorate_tests::from_page! { "docs/library/confd.md",
        use std::time::Duration;
        use confd_ha::{Builder, Error, Event, HaEvent, Node, Wait};

        async fn follow(confd: Builder) -> Result<(), Error> {
            block_writes(&confd).await;
            let result = replicate(confd.clone()).await;
            block_writes(&confd).await;
            result
        }

        async fn replicate(confd: Builder) -> Result<(), Error> {
            let client = confd.connect().await?;
            let mut events = client.events().once().subscribe().await?;
            client.be_secondary("n2", Node::new("n1", "10.0.0.1"), Wait::ForSync).await?;
            while let Some(event) = events.next().await {
                if let Event::Ha { event: HaEvent::NoPrimary { .. } | HaEvent::IsNone, .. } = event? {
                    break;
                }
            }
            Ok(())
        }

        async fn block_writes(confd: &Builder) {
            while let Err(error) = confd.set_read_only(true).await {
                eprintln!("ConfD may accept writes: {error}");
                tokio::time::sleep(Duration::from_millis(250)).await;
            }
        }
    }

    fn builder() -> Builder {
        Client::builder().on_fake().token("secret")
    }

    fn with_primary() -> confd::Builder {
        fake_confd().peer(Node::new("n1", "10.0.0.1"))
    }

    #[track_caller]
    fn assert_blocked_without_a_role(confd: &FakeConfd) {
        assert_eq!(confd.status().state, HaState::None);
        assert_eq!(confd.write("key", "value"), Err(ErrorCode::NotWritable));
    }

    #[tokio::test(start_paused = true)]
    async fn waits_for_confd_and_is_already_read_only_when_it_loses_its_primary() {
        let mut program = Program::new(follow(builder()));
        assert!(program.settle().await[0].starts_with("ConfD may accept writes"));
        let confd = with_primary().phase0().start().await.unwrap();
        program.run_for(Duration::from_secs(1)).await;
        confd.leave_phase0();
        program.settle().await;
        assert_eq!(confd.status().state, HaState::Secondary);
        confd.lose_primary(ErrorCode::HaNoTick);
        assert_blocked_without_a_role(&confd);
        program.finish().await.unwrap();
    }

    #[tokio::test(start_paused = true)]
    async fn blocks_writes_after_a_failed_join() {
        let confd = fake_confd().quirk(Quirk::RoleChangeClearsReadOnly).start().await.unwrap();
        assert_eq!(follow(builder()).await.unwrap_err().status(), Some(ErrorCode::HaConnect));
        assert_blocked_without_a_role(&confd);
    }

    #[tokio::test(start_paused = true)]
    async fn blocks_writes_after_a_restart_during_or_after_the_copy() {
        for builder in [builder(), builder().reconnect(Reconnect::new().including_first())] {
            for copy in [Duration::ZERO, 10 * SETTLED] {
                let confd = with_primary().sync_delay(copy).start().await.unwrap();
                let mut program = Program::new(follow(builder.clone()));
                program.settle().await;
                confd.stop().await;
                program.settle().await;
                let confd = with_primary().start().await.unwrap();
                program.finish().await.unwrap_err();
                assert_blocked_without_a_role(&confd);
                confd.stop().await;
            }
        }
    }

    #[tokio::test(start_paused = true)]
    async fn blocks_writes_after_a_hang_if_the_change_of_role_clears_the_mode() {
        let confd = with_primary().quirk(Quirk::RoleChangeClearsReadOnly).start().await.unwrap();
        let mut program = Program::new(follow(builder()));
        program.settle().await;
        confd.hold_orders(true);
        confd.lose_primary(ErrorCode::HaClosed);
        assert!(program.settle().await[0].starts_with("ConfD may accept writes"));
        confd.hold_orders(false);
        program.finish().await.unwrap();
        assert_blocked_without_a_role(&confd);
    }

    #[tokio::test(start_paused = true)]
    async fn blocks_writes_when_another_controller_ends_the_role() {
        let confd = with_primary().quirk(Quirk::RoleChangeClearsReadOnly).start().await.unwrap();
        let mut program = Program::new(follow(builder()));
        program.settle().await;
        let operator = evict().await;
        program.settle().await;
        operator.be_none().await.unwrap();
        program.finish().await.unwrap();
        assert_blocked_without_a_role(&confd);
    }
}
