//! Checks of what the agent does between start phases 1 and 2.

use confd_ha::{HaState, Wait};
use quorate_codec::confd_ha::HaEventType;

use super::pair::Pair;
use super::report::{Outcome, ensure};

pub(super) async fn roles(Pair { one, two, .. }: &mut Pair<'_>) -> Outcome {
    one.restart().await?;
    let mut events = one.observe().await?;
    one.be_primary().await?;
    events.expect(HaEventType::IsPrimary).await?;
    one.finish_start().await?;
    one.reaches(HaState::Primary, None).await?;

    two.restart().await?;
    let mut events = two.observe().await?;
    two.follow(one, Wait::No).await?;
    events.expect(HaEventType::SecondaryInitialized).await?;
    two.finish_start().await?;
    two.reaches(HaState::Secondary, Some(one)).await?;
    one.reaches(HaState::Primary, Some(two)).await?;
    Ok(None)
}

pub(super) async fn read_only(Pair { one, .. }: &mut Pair<'_>) -> Outcome {
    one.write().await?;
    one.restart().await?;
    one.set_read_only(true).await?;
    one.finish_start().await?;
    ensure(!one.is_writable().await?, "it accepted a write in phase 2")?;
    one.set_read_only(false).await?;
    ensure(one.is_writable().await?, "it stayed read-only")?;
    Ok(None)
}
