//! What happens to the cluster. Each fault strikes, waits until the cluster has dealt with it where that
//! is not the next write, repairs what only an operator would, and returns what it struck.

mod agent;
mod conditions;
mod confd;
mod daemons;
mod disasters;
mod machines;
mod maintenance;
pub(crate) mod nso;
mod operator;
mod parameters;
mod pause;
mod processes;
mod random;
mod reload;
mod remedies;
mod replication;
mod reporting;
pub(crate) mod set_up;
mod slips;
mod storage;
mod two_nodes;
mod upgrade;

use crate::application::Application;
use crate::cluster::Kind;
use crate::history::{Hit, MayLose};
use crate::trial::Trial;

#[derive(Clone, Copy, Debug)]
pub(crate) struct Fault {
    pub(crate) name: &'static str,
    pub(crate) strike: fn(&Trial<'_>) -> Vec<Hit>,
    pub(crate) may_lose: MayLose,
    /// The next fault needs a new cluster.
    pub(crate) spoils_cluster: bool,
}

const fn fault(name: &'static str, strike: fn(&Trial<'_>) -> Vec<Hit>) -> Fault {
    Fault { name, strike, may_lose: MayLose::UNTIL_CLOSED, spoils_cluster: false }
}

impl Fault {
    const fn losing(self, may_lose: MayLose) -> Self {
        Self { may_lose, ..self }
    }

    const fn lossless(self) -> Self {
        self.losing(MayLose::NOTHING)
    }

    const fn spoiling(self) -> Self {
        Self { spoils_cluster: true, ..self }
    }
}

/// Those that any application knows.
const COMMON: [Fault; 10] = [
    fault("switchover", operator::switchover).lossless(),
    fault("standby", operator::standby).lossless(),
    fault("clean stop of the node", operator::clean_stop).lossless(),
    fault("power loss", machines::power_loss),
    fault("cut off", machines::cut_off),
    fault("frozen", machines::freeze),
    fault("secondary cut off", machines::secondary_cut_off),
    fault("corosync killed", daemons::corosync),
    fault("pacemaker-controld killed", daemons::controld),
    fault("pacemakerd killed", daemons::pacemakerd),
];

const CONFD: [Fault; 12] = [
    fault("ConfD crashes", confd::crash),
    fault("ConfD hangs", confd::hang),
    fault("secondary's ConfD crashes", confd::secondary_crash),
    fault("secondary's ConfD hangs", confd::secondary_hang),
    fault("slow copy to a secondary", confd::slow_copy),
    fault("wrong token on a secondary, and power loss", agent::wrong_token),
    fault("read-only disk of a secondary, and power loss", agent::read_only_disk),
    fault("agent killed in each action", agent::killed),
    fault("two nodes lose power", disasters::two_power_losses),
    fault("power loss while fencing fails", disasters::no_fencing),
    fault("cold start with an outdated node", disasters::cold_start),
    fault("a primary that is cut off changes the configuration", disasters::minority_writes),
];

/// Those in which the other ways to run ConfD differ.
const VARIANTS: [Fault; 6] = [
    fault("switchover", operator::switchover).lossless(),
    fault("power loss", machines::power_loss),
    fault("cut off", machines::cut_off),
    fault("ConfD crashes", confd::crash),
    fault("ConfD hangs", confd::hang),
    fault("secondary's ConfD crashes", confd::secondary_crash),
];

const TWO_NODES: [Fault; 13] = [
    fault("power loss", machines::power_loss),
    fault("cut off", two_nodes::cut_off),
    fault("one of two nodes boots alone", two_nodes::boots_alone),
    fault("switchover", operator::switchover).lossless(),
    fault("race to fence", two_nodes::fence_race),
    fault("partition with slow fencing", disasters::partition_with_slow_fencing)
        .losing(MayLose::UNTIL_PRIMARY_CLOSED),
    fault("replication cut", replication::silent_cut),
    fault("paused secondary stopped", pause::only_secondary_stopped).lossless(),
    fault("pause ended with a standby", pause::ended_with_a_standby).lossless(),
    fault("crash beside a paused secondary", pause::crash_beside_the_only_copy).lossless(),
    PAUSE_AFTER_A_RELOAD,
    fault("lone survivor forced", remedies::lone_survivor).spoiling(),
    fault("harmless refused reloads with a device", reload::harmless_with_a_device).spoiling(),
];

/// Sequences that tempt the cluster to promote the wrong node, or to leave one open.
const SEQUENCES: &[Fault] = &[
    fault("switchover to each node", operator::round_trip).lossless(),
    fault("40 switchovers", operator::many_switchovers).lossless(),
    fault("resource restarted", operator::restart).lossless(),
    fault("switchover with a 12 s start", confd::slow_start_switchover).lossless(),
    SLOW_START_CRASH,
    fault("database directory deleted", storage::directory_deleted),
    fault("database files deleted", storage::files_deleted),
    fault("old backup restored", storage::backup_restored),
    BLANK_COLD_START,
    fault("cold start with reinstalled nodes", storage::cold_start_reinstalled),
    fault("primary reinstalled after a shutdown", storage::reinstalled_while_stopped),
    fault("last in-sync node reinstalled", storage::last_copy_reinstalled),
    RESET_IN_PARTITION,
    fault("replication reset, then power loss", replication::reset_then_power_loss),
    fault("supervisor killed, reset, power loss", replication::supervisor_killed),
    fault("supervisor stopped, reset, power loss", replication::supervisor_stopped),
    fault("secondary dies before the primary", replication::secondary_dies_first),
    STAGGERED_POWER_LOSS,
    fault("one-way partition, then power loss", replication::one_way_partition),
    fault("replication cut", replication::silent_cut),
    fault("one-way replication cut, then power loss", replication::one_way_cut_then_power_loss),
    fault("HA port refused", replication::port_refused),
    fault("partition with slow fencing", disasters::partition_with_slow_fencing),
    fault("partition with a dead corosync", disasters::partition_without_corosync),
    fault("lost nodes return to a forced primary", disasters::lost_nodes_return),
    fault("supervisors killed before a switchover", agent::supervisors_killed).lossless(),
    fault("secondary's supervisor stopped, then a crash", agent::secondary_supervisor_stopped)
        .losing(MayLose::UNTIL_REPAIRED),
    fault("manual switchover in maintenance", maintenance::manual_switchover),
    fault("manual switchover with batch-limit=1", maintenance::manual_switchover_in_series),
    fault("manual takeover from a stopped ConfD", maintenance::manual_takeover),
    fault("stale node promoted by hand", maintenance::stale_node_promoted),
    fault("role lost in maintenance", maintenance::role_lost).lossless(),
    fault("paused while unmanaged", maintenance::paused_while_unmanaged),
    fault("primary restored in a pause", pause::primary_restored).lossless(),
    fault("secondary paused, then a crash", pause::crash),
    fault("secondary paused, then a switchover", pause::switchover).lossless(),
    fault("secondary paused, then power loss", pause::power_loss),
    fault(
        "secondary paused in maintenance mode, then power loss",
        pause::power_loss_in_maintenance,
    ),
    fault("primary paused, then a switchover", pause::primary_paused).lossless(),
    fault("primary paused, then power loss", pause::primary_loses_power),
    PAUSE_AFTER_A_RELOAD,
    fault("Pacemaker restarted on a paused primary", pause::pacemaker_restarted).lossless(),
    fault("all daemons restarted in a pause", pause::all_restarted).lossless(),
    fault("primary restarted after its secondaries were detached", pause::secondaries_detached)
        .lossless(),
    fault("pause ended during a copy", pause::ended_during_a_copy).spoiling(),
    fault("Pacemaker restarted in maintenance", maintenance::pacemaker_restarted).lossless(),
    fault("snapshot restored while the primary is lost", storage::snapshot_restored),
    fault("primary restored beside a banned node", storage::primary_restored_beside_a_banned_node),
    fault("warning, then the DC is lost", reporting::warning_then_power_loss),
    fault("secondary crashes, then the DC is lost", reporting::secondary_crash_then_power_loss),
    fault("crash with on-fail=stop for demote", reporting::crash_with_fatal_demote),
    fault("parameter changed after a crash", reporting::reload_after_a_crash),
    fault("parameter reloaded after a switchover", parameters::reloaded_after_a_switchover)
        .lossless(),
    fault("parameter reloaded after a forced check", parameters::reloaded_after_a_forced_check)
        .lossless(),
    fault("restart for a parameter after a switchover", parameters::restarted_after_a_switchover)
        .lossless(),
    fault("parameter changed without a reload", parameters::without_a_reload).lossless(),
    fault("parameter changed without a restart", parameters::without_a_restart).lossless(),
    fault("parameter changed beside a low threshold", parameters::beside_a_low_threshold)
        .lossless()
        .spoiling(),
    fault("parameter changed beside on-fail=demote", parameters::beside_on_fail_demote)
        .lossless()
        .spoiling(),
    fault("parameter kept by cibsecret", parameters::secret_token).lossless().spoiling(),
    fault("parameter of one action", parameters::of_one_action).lossless().spoiling(),
    fault("malformed record", reporting::malformed_record),
    fault("standby beside a dangling init link", slips::dangling_link).lossless().spoiling(),
    fault("nft missing", reporting::nft_missing).lossless(),
    fault("crm_mon fails", reporting::crm_mon_fails).lossless(),
    fault("primary cannot open", agent::cannot_open).lossless().spoiling(),
    fault("old CIB restored", maintenance::old_cib_restored),
    fault("random faults", random::rounds).losing(MayLose::UNTIL_PRIMARY_REPAIRED),
    fault("stuck process", processes::stuck).lossless(),
    fault("stuck process and a hook", processes::stuck_beside_an_application).lossless().spoiling(),
    fault("switchovers with an unlisted port", operator::unlisted_port).lossless().spoiling(),
    fault("resource renamed", maintenance::renamed).spoiling(),
];

/// With `mode=roles`.
const SERVICE: &[Fault] = &[
    SLOW_START_CRASH,
    fault("standby during a 12 s start", confd::standby_during_a_slow_start),
    fault("primary restored without a supervisor", pause::service_restored_without_a_supervisor),
    fault("opened by hand after a stop", remedies::service_reopened).spoiling(),
    fault("strict without a restart", conditions::strict_without_a_restart).lossless().spoiling(),
    fault("unit without close", conditions::unit_without_close).lossless().spoiling(),
    fault("set-up with a relative database", slips::relative_database).lossless().spoiling(),
    fault("set-up without conf", slips::forgotten_conf).lossless().spoiling(),
    fault("database in a shared directory", slips::shared_directory).lossless().spoiling(),
    fault("typo in a standby", slips::typo_in_a_standby).lossless().spoiling(),
    fault("unlisted port and a reboot", conditions::unlisted_port_and_a_reboot)
        .lossless()
        .spoiling(),
];

const REMEDIES: &[Fault] = &[
    fault("power cut beside a banned node", remedies::power_cut_beside_a_banned_node),
    fault("last primary is pending", remedies::pending_primary).lossless(),
    fault("malformed record at a start", remedies::malformed_record_forced).lossless(),
    fault("malformed record until all nodes run", remedies::malformed_record_until_all_nodes_run)
        .lossless(),
    fault("another history discarded", remedies::another_history).lossless(),
    fault("damaged state file discarded", remedies::damaged_state_file).lossless(),
    fault("primary's state file damaged in a power cut", remedies::damaged_in_a_power_cut),
];

const STRICT_REMEDIES: &[Fault] = &[
    fault("stale node restores the majority", remedies::stale_node_restores_the_majority),
    fault("primary forced without a majority", remedies::forced_without_a_majority),
];

/// corosync's node list in cmap differs from the one that it runs with, or might.
const NODE_LISTS: &[Fault] = &[
    PAUSE_AFTER_A_REFUSAL,
    fault("crash after a refused reload", reload::crash_on_the_deleted_node),
    fault("harmless refused reloads", reload::harmless),
    fault("primary paused after a refused reload on udpu", reload::primary_paused_on_udpu)
        .lossless()
        .spoiling(),
    fault("primary paused with gaps in the node list", reload::primary_paused_with_gaps)
        .lossless()
        .spoiling(),
];

const STRICT_NODE_LISTS: &[Fault] = &[
    PAUSE_AFTER_A_REFUSAL,
    fault("harmless refused reloads after a removal", reload::harmless_after_a_removal).spoiling(),
    fault("supervisors replaced after a refused reload on udpu", reload::replaced_on_udpu)
        .spoiling(),
];

const PAUSE_AFTER_A_REFUSAL: Fault =
    fault("primary paused after a refused reload", reload::primary_paused).lossless();

const PAUSE_AFTER_A_RELOAD: Fault =
    fault("primary paused after a reload", pause::after_a_reload).lossless();

const SLOW_START_CRASH: Fault = fault("crash with a 12 s start", confd::slow_start_crash);

/// With normal durability, the node is open until its rules are applied again.
const FIREWALL_FLUSHED: Fault =
    fault("firewall flushed", replication::firewall_flushed).losing(MayLose::UNTIL_REPAIRED);

const MANY_SOCKETS: Fault =
    fault("replication cut beside 60,000 sockets", replication::silent_cut_beside_many_sockets);

const BLANK_COLD_START: Fault =
    fault("cold start with blank databases", storage::cold_start_without_database);

/// A primary that is ordered to drop its role takes writes until it is closed.
const FAILURES_COUNTED: Fault = fault("failures counted", reporting::failures_counted);

const RESET_IN_PARTITION: Fault =
    fault("replication reset in a corosync partition", replication::reset_in_partition);

const STAGGERED_POWER_LOSS: Fault =
    fault("secondary loses power before the primary", replication::secondary_loses_power_first);

const SHORT_TICKS: &[Fault] = &[
    fault("unsafe tick timeout reported", replication::short_ticks_reported),
    fault("cut off", machines::cut_off).losing(MayLose::UNTIL_PRIMARY_CLOSED),
    STAGGERED_POWER_LOSS,
];

const SET_UPS: &[Fault] = &[
    fault("set-up with pcs", set_up::pcs).lossless().spoiling(),
    fault("set-up with crmsh", set_up::crmsh).lossless().spoiling(),
];

const UPGRADES: &[Fault] = &[
    fault("upgrade, then strict", upgrade::then_strict).lossless().spoiling(),
    fault("upgrade, then normal", upgrade::then_normal).lossless().spoiling(),
    fault("upgrade of a minimal set-up", upgrade::minimal).lossless().spoiling(),
    fault("rolling upgrade with strict durability", upgrade::rolling_with_strict)
        .lossless()
        .spoiling(),
    fault("rolling upgrade", upgrade::rolling).spoiling(),
    fault("rolling upgrade after a refused reload", reload::harmless_before_an_upgrade).spoiling(),
    fault("upgrade after a refused reload on udpu", reload::on_udpu_before_an_upgrade).spoiling(),
    fault("upgrade beside a parameter of one action", parameters::of_one_action_before_an_upgrade)
        .lossless()
        .spoiling(),
    fault("offline upgrade", upgrade::offline).spoiling(),
];

/// In both modes.
const UPGRADES_WITHOUT_A_STEP: &[Fault] = &[
    fault("upgrade and everyday work", upgrade::everyday_work).lossless().spoiling(),
    fault("strict upgrade and everyday work", upgrade::everyday_work_with_strict)
        .lossless()
        .spoiling(),
];

/// All faults of such a cluster.
pub(crate) fn of(kind: Kind) -> Vec<Fault> {
    let faults = match kind.application {
        _ if kind.nodes == 2 => TWO_NODES.to_vec(),
        Application::Stateful => COMMON.to_vec(),
        Application::Bare => [&VARIANTS[..], &[RESET_IN_PARTITION]].concat(),
        Application::Service => [&VARIANTS[..], &[RESET_IN_PARTITION], SERVICE].concat(),
        Application::Confd => [
            &COMMON[..],
            &CONFD,
            &[FIREWALL_FLUSHED, FAILURES_COUNTED],
            REMEDIES,
            SEQUENCES,
            NODE_LISTS,
            SET_UPS,
        ]
        .concat(),
        Application::Strict => [
            &COMMON[..],
            &CONFD,
            &[FIREWALL_FLUSHED, MANY_SOCKETS],
            STRICT_REMEDIES,
            SEQUENCES,
            STRICT_NODE_LISTS,
        ]
        .concat(),
        // The first start of a new cluster finds an empty database.
        Application::OnDemand => vec![BLANK_COLD_START.spoiling()],
        Application::ShortTicks => SHORT_TICKS.to_vec(),
        Application::Released => [UPGRADES, UPGRADES_WITHOUT_A_STEP].concat(),
        Application::ReleasedService => UPGRADES_WITHOUT_A_STEP.to_vec(),
        Application::Nso => nso::STOCK.to_vec(),
        Application::NsoReadOnly => nso::READ_ONLY.to_vec(),
        Application::NsoStrict => nso::STRICT.to_vec(),
    };
    match kind.application {
        Application::Strict | Application::NsoStrict => {
            faults.into_iter().map(Fault::lossless).collect()
        }
        _ => faults,
    }
}
