//! The two daemons under test.

use confd_ha::{Builder, ErrorKind, HaState, Wait};

use super::args::Args;
use super::member::Member;
use super::report::Finding;
use crate::failure::Failure;

pub(super) struct Pair<'a> {
    pub(super) one: Member<'a>,
    pub(super) two: Member<'a>,
    pub(super) args: &'a Args,
}

impl<'a> Pair<'a> {
    /// Connects to two distinct daemons without a role. Sends only status requests.
    pub(super) async fn connect(builders: [Builder; 2], args: &'a Args) -> Result<Self, Failure> {
        let [first, second] = builders;
        let one = Member::connect(first, 1, args).await?;
        let two = Member::connect(second, 2, args).await?;
        match one.client.status().await {
            Ok(_) => Ok(Self { one, two, args }),
            Err(error) if error.kind() == ErrorKind::Evicted => Err(Failure::usage(
                "both addresses lead to the same daemon, or daemon 1 has another controller",
            )),
            Err(error) => Err(Failure::from(error).about("daemon 1")),
        }
    }

    /// Leaves both daemons running, writable and without a role. Attempts every step.
    pub(super) async fn reset(&mut self) -> Result<(), Finding> {
        let Self { one, two, .. } = self;
        [one.resume().await, two.resume().await, two.reset().await, one.reset().await]
            .into_iter()
            .collect()
    }

    /// Makes daemon 2 a secondary of daemon 1, as a precondition.
    pub(super) async fn link(&self) -> Result<(), Finding> {
        link(&self.one, &self.two).await.map_err(Finding::in_setup)
    }

    /// Takes the primary away from daemon 2, as a precondition.
    pub(super) async fn orphan(&self) -> Result<(), Finding> {
        let orphaned = async {
            self.one.client.be_none().await?;
            self.two.reaches(HaState::None, None).await
        };
        orphaned.await.map_err(Finding::in_setup)
    }
}

pub(super) async fn link<'a>(primary: &Member<'a>, secondary: &Member<'a>) -> Result<(), Finding> {
    primary.be_primary().await?;
    secondary.follow(primary, Wait::ForSync).await?;
    secondary.reaches(HaState::Secondary, Some(primary)).await?;
    primary.reaches(HaState::Primary, Some(secondary)).await
}
