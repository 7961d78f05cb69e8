//! Checks of orders, and of the roles and events that follow them.

use confd_ha::{ErrorCode, HaEvent, HaState, Wait};
use quorate_codec::confd_ha::HaEventType;
use tokio::time::timeout;

use super::commands::fresh_value;
use super::pair::{Pair, link};
use super::report::{Finding, Outcome, ensure};

pub(super) async fn be_primary(Pair { one, .. }: &Pair<'_>) -> Outcome {
    let mut events = one.observe().await?;
    one.be_primary().await?;
    one.reaches(HaState::Primary, None).await?;
    events.expect(HaEventType::IsPrimary).await?;
    Ok(None)
}

pub(super) async fn be_secondary(Pair { one, two, .. }: &Pair<'_>) -> Outcome {
    let (mut primary, mut secondary) = (one.observe().await?, two.observe().await?);
    link(one, two).await?;
    let event = primary.expect(HaEventType::SecondaryArrived).await?;
    let is_named = matches!(event, HaEvent::SecondaryArrived(node) if node.id == two.node.id);
    ensure(is_named, "SECONDARY_ARRIVED names another node")?;
    secondary.expect(HaEventType::SecondaryInitialized).await?;
    Ok(None)
}

/// A daemon closes the previous HA socket, perhaps before it has read the order there.
pub(super) async fn be_secondary_reconnect(Pair { one, two, .. }: &mut Pair<'_>) -> Outcome {
    /// It is a race, which a daemon may lose only sometimes.
    const ROUNDS: usize = 5;
    one.be_primary().await?;
    for _ in 0..ROUNDS {
        two.follow(one, Wait::No).await?;
        two.client = two.builder.clone().connect().await?;
        two.reaches(HaState::Secondary, Some(one)).await?;
        two.reset().await?;
        one.reaches(HaState::Primary, None).await?;
    }
    Ok(None)
}

pub(super) async fn be_none(pair @ Pair { one, two, .. }: &Pair<'_>) -> Outcome {
    pair.link().await?;
    let (mut primary, mut secondary) = (one.observe().await?, two.observe().await?);
    two.client.be_none().await?;
    two.reaches(HaState::None, None).await?;
    one.reaches(HaState::Primary, None).await?;
    secondary.expect(HaEventType::IsNone).await?;
    let event = primary.expect(HaEventType::SecondaryDied).await?;
    let is_named = matches!(event, HaEvent::SecondaryDied(node) if node.id == two.node.id);
    ensure(is_named, "SECONDARY_DIED names another node")?;
    Ok(None)
}

pub(super) async fn be_relay(pair @ Pair { one, two, .. }: &Pair<'_>) -> Outcome {
    /// The protocol of NSO 6.7.
    const WITHOUT_RELAYS: u16 = 87;
    if two.client.daemon().protocol.0 >= WITHOUT_RELAYS {
        return Err(Finding::Skipped("this release has no relays".into()));
    }
    pair.link().await?;
    two.client.be_relay().await?;
    two.reaches(HaState::SecondaryRelay, Some(one)).await?;
    Ok(None)
}

pub(super) async fn secondary_dead(pair @ Pair { one, two, .. }: &Pair<'_>) -> Outcome {
    pair.link().await?;
    one.client.secondary_dead(two.node.id.clone()).await?;
    one.reaches(HaState::Primary, None).await?;
    two.reaches(HaState::None, None).await?;
    Ok(None)
}

pub(super) async fn primary_lost(pair @ Pair { one, two, .. }: &Pair<'_>) -> Outcome {
    pair.link().await?;
    let mut events = two.observe().await?;
    one.client.be_none().await?;
    events.expect(HaEventType::NoPrimary).await?;
    two.reaches(HaState::None, None).await?;
    let follows = events.arrives_soon(HaEventType::IsNone).await?;
    Ok(Some(if follows { "IS_NONE follows" } else { "no IS_NONE follows" }.into()))
}

pub(super) async fn switchover(pair: &Pair<'_>) -> Outcome {
    pair.link().await?;
    link(&pair.two, &pair.one).await?;
    Ok(None)
}

pub(super) async fn repeated(pair @ Pair { one, two, .. }: &Pair<'_>) -> Outcome {
    one.client.be_none().await?;
    pair.link().await?;
    let (mut primary, mut secondary) = (one.observe().await?, two.observe().await?);
    one.be_primary().await?;
    one.reaches(HaState::Primary, Some(two)).await?;
    link(one, two).await?;
    let unlinked = tokio::try_join!(
        primary.arrives_soon(HaEventType::SecondaryDied),
        secondary.arrives_soon(HaEventType::NoPrimary),
    )?;
    ensure(unlinked == (false, false), "the secondary was disconnected")?;
    Ok(None)
}

pub(super) async fn wrong_token(Pair { one, two, .. }: &mut Pair<'_>) -> Outcome {
    one.be_primary().await?;
    two.client = two.builder.clone().token(fresh_value()).connect().await?;
    match two.follow(one, Wait::ForSync).await {
        Ok(()) => return Err(Finding::Failed("the secondary was admitted".into())),
        Err(error) if error.status() == Some(ErrorCode::HaBadToken) => {}
        Err(error) => return Err(error.into()),
    }
    two.reaches(HaState::None, None).await?;
    Ok(None)
}

pub(super) async fn new_controller(pair: &mut Pair<'_>) -> Outcome {
    pair.link().await?;
    let Pair { one, two, args } = pair;
    let previous = std::mem::replace(&mut one.client, one.builder.clone().connect().await?);
    let closed = timeout(args.wait, previous.lost()).await;
    ensure(closed.is_ok(), "the previous controller stays connected")?;
    one.reaches(HaState::Primary, Some(two)).await?;
    Ok(None)
}
