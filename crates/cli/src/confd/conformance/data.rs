//! Checks of writes, replication and read-only mode.
//!
//! A failing command counts as a refusal only after it has succeeded on the same daemon.

use super::commands::Action;
use super::pair::Pair;
use super::report::{Finding, Outcome, ensure};

pub(super) async fn secondary_writes(pair: &Pair<'_>) -> Outcome {
    pair.two.write().await?;
    pair.link().await?;
    ensure(!pair.two.is_writable().await?, "the secondary accepted a write")?;
    pair.orphan().await?;
    ensure(pair.two.is_writable().await?, "it still refuses writes without a primary")?;
    Ok(None)
}

pub(super) async fn replication(pair: &mut Pair<'_>, read_only: bool) -> Outcome {
    let (copied, discarded) = (pair.one.write().await?, pair.two.write().await?);
    pair.two.require("--verify", Action::Verify(&discarded)).await?;
    if pair.two.run(Action::Verify(&copied)).await? {
        return Err(Finding::Inconclusive(
            "--verify finds a value that daemon 2 cannot have".into(),
        ));
    }
    if read_only {
        pair.two.set_read_only(true).await?;
    }
    pair.link().await?;
    let has = async |value: &str| pair.two.run(Action::Verify(value)).await;
    ensure(has(&copied).await?, "the database was not copied")?;
    ensure(!has(&discarded).await?, "the secondary kept its own data")?;
    ensure(has(&pair.one.write().await?).await?, "an acknowledged commit is missing")?;
    Ok(None)
}

pub(super) async fn read_only_request(Pair { one, .. }: &mut Pair<'_>) -> Outcome {
    for read_only in [true, true, false, false] {
        one.set_read_only(read_only).await?;
    }
    Ok(None)
}

pub(super) async fn read_only(Pair { one, two, .. }: &mut Pair<'_>) -> Outcome {
    one.be_primary().await?;
    for (member, name) in [(one, "the primary"), (two, "a node without a role")] {
        member.write().await?;
        member.set_read_only(true).await?;
        ensure(!member.is_writable().await?, format!("{name} accepted a write"))?;
        member.set_read_only(false).await?;
        ensure(member.is_writable().await?, format!("{name} stayed read-only"))?;
    }
    Ok(None)
}

pub(super) async fn read_only_roles(pair: &mut Pair<'_>) -> Outcome {
    pair.two.write().await?;
    pair.link().await?;
    pair.two.set_read_only(true).await?;
    pair.orphan().await?;
    ensure(!pair.two.is_writable().await?, "it accepted a write after losing its primary")?;
    pair.two.be_primary().await?;
    ensure(!pair.two.is_writable().await?, "it accepted a write after its promotion")?;
    Ok(None)
}
