# promtool test rules rules.test.yml
rule_files: [rules.yml]
evaluation_interval: 1m

tests:
  # Only a token that stays away fires.
  - interval: 1m
    input_series:
      - series: 'quorate_token_age_seconds{job="c", instance="a"}'
        values: 0.5 0.5 60+60x5
      - series: 'quorate_token_age_seconds{job="c", instance="b"}'
        values: 0.5 0.5 8 0.5x5
      - series: 'quorate_token_age_limit_seconds{job="c", instance="a"}'
        values: 9.53x8
      - series: 'quorate_token_age_limit_seconds{job="c", instance="b"}'
        values: 9.53x8
    alert_rule_test:
      - alertname: CorosyncNoToken
        eval_time: 2m
      - alertname: CorosyncNoToken
        eval_time: 4m
        exp_alerts:
          - exp_labels: {severity: critical, job: c, instance: a}
            exp_annotations:
              summary: "No token has been seen on a for over a minute"
              description: "Possible causes: a firewall blocks corosync's UDP port, or the network loses packets. Run `quorate doctor` there."

  # In a healthy cluster no alert fires.
  - interval: 1m
    input_series:
      - series: 'quorate_up{job="c", instance="a"}'
        values: 1x20
      - series: 'quorate_up{job="c", instance="b"}'
        values: 1x20
      - series: 'ha_cluster_corosync_quorate{job="c", instance="b"}'
        values: 1x20
      - series: 'ha_cluster_corosync_rings{job="c", instance="b", ring_id="2.18", number="0"}'
        values: 1x20
      - series: 'ha_cluster_corosync_rings{job="c", instance="c", ring_id="2.18", number="0"}'
        values: 1x20
      - series: 'quorate_node_state{job="c", instance="b", node_id="1", node="a", state="dead"}'
        values: 0x20
      - series: 'quorate_node_state{job="c", instance="b", node_id="3", node="c", state="member"}'
        values: 1x20
      - series: 'quorate_token_losses_total{job="c", instance="b"}'
        values: 7x20
      - series: 'quorate_missed_memberships_total{job="c", instance="b"}'
        values: 0x20
      - series: 'quorate_link_connected{job="c", instance="b", node_id="3", node="c", link="1"}'
        values: 1x20
      - series: 'quorate_ipc_queued{job="c", instance="b", service="cpg", program="slow"}'
        values: 3x20
      - series: 'ha_cluster_scrape_success{job="c", instance="b", collector="corosync"}'
        values: 1x20
    alert_rule_test:
      - alertname: CorosyncDown
        eval_time: 15m
      - alertname: CorosyncNotQuorate
        eval_time: 15m
      - alertname: CorosyncPartitioned
        eval_time: 15m
      - alertname: CorosyncNodeMissing
        eval_time: 15m
      - alertname: CorosyncTokenLost
        eval_time: 15m
      - alertname: CorosyncNodeWasOut
        eval_time: 15m
      - alertname: CorosyncLinkDown
        eval_time: 15m
      - alertname: CorosyncEventsNotRead
        eval_time: 15m
      - alertname: CorosyncNotReadable
        eval_time: 15m
  # Many faults at once.
  - interval: 1m
    input_series:
      - series: 'quorate_up{job="c", instance="a"}'
        values: 0x20
      - series: 'quorate_up{job="c", instance="b"}'
        values: 1x20
      - series: 'ha_cluster_corosync_quorate{job="c", instance="b"}'
        values: 0x20
      - series: 'ha_cluster_corosync_rings{job="c", instance="b", ring_id="2.18", number="0"}'
        values: 1x20
      - series: 'ha_cluster_corosync_rings{job="c", instance="c", ring_id="3.1c", number="0"}'
        values: 1x20
      - series: 'quorate_node_state{job="c", instance="b", node_id="1", node="a", state="dead"}'
        values: 1x20
      - series: 'quorate_node_state{job="c", instance="b", node_id="3", node="c", state="member"}'
        values: 1x20
      - series: 'quorate_token_losses_total{job="c", instance="b"}'
        values: 7x5 8x14
      - series: 'quorate_missed_memberships_total{job="c", instance="b"}'
        values: 0x5 1x14
      - series: 'quorate_link_connected{job="c", instance="b", node_id="3", node="c", link="1"}'
        values: 0x20
      - series: 'quorate_ipc_queued{job="c", instance="b", service="cpg", program="slow"}'
        values: 5000x20
      - series: 'ha_cluster_scrape_success{job="c", instance="b", collector="corosync"}'
        values: 0x20
    alert_rule_test:
      - alertname: CorosyncDown
        eval_time: 15m
        exp_alerts:
          - exp_labels: {severity: "critical", instance: "a", job: "c"}
            exp_annotations:
              summary: "The exporter on a gets no answer from corosync"
              description: "Possible causes: corosync is down or hangs, or the exporter has no access to it. See the exporter's log."
      - alertname: CorosyncNotQuorate
        eval_time: 15m
        exp_alerts:
          - exp_labels: {severity: "critical", instance: "b", job: "c"}
            exp_annotations:
              summary: "b has no quorum, or its quorum is undecided"
              description: "Its cluster resources can still be running. Run `quorate doctor` there."
      - alertname: CorosyncPartitioned
        eval_time: 15m
        exp_alerts:
          - exp_labels: {severity: "critical", job: "c"}
            exp_annotations:
              summary: "The nodes of c report 2 memberships: the cluster can be split"
      - alertname: CorosyncNodeMissing
        eval_time: 15m
        exp_alerts:
          - exp_labels: {severity: "warning", job: "c", node: "a"}
            exp_annotations:
              summary: "a is missing from the membership of at least one node of c"
              description: "Possible causes: corosync is not running there, the network is partitioned, its UDP port is blocked, the authkeys differ, or the path MTU is too small. Run `quorate doctor` there and on another node."
      - alertname: CorosyncTokenLost
        eval_time: 15m
        exp_alerts:
          - exp_labels: {severity: "warning", job: "c"}
            exp_annotations:
              summary: "A node of c has lost the token"
              description: "Possible causes: a node has crashed or was paused, or the network has failed, if only for a moment."
      - alertname: CorosyncNodeWasOut
        eval_time: 15m
        exp_alerts:
          - exp_labels: {severity: "warning", job: "c", instance: "b"}
            exp_annotations:
              summary: "b has skipped a ring number: the cluster may have gone on without it"
      - alertname: CorosyncLinkDown
        eval_time: 15m
        exp_alerts:
          - exp_labels: {severity: "warning", job: "c", instance: "b", node_id: "3", node: "c", link: "1"}
            exp_annotations:
              summary: "Link 1 from b to c is down"
      - alertname: CorosyncEventsNotRead
        eval_time: 15m
        exp_alerts:
          - exp_labels: {severity: "warning", job: "c", instance: "b", service: "cpg", program: "slow"}
            exp_annotations:
              summary: "corosync on b holds more than 100 unread events for slow"
              description: "They take up corosync's memory. Possible causes: the program hangs, or reads too slowly."
      - alertname: CorosyncNotReadable
        eval_time: 15m
        exp_alerts:
          - exp_labels: {severity: "warning", job: "c", instance: "b", collector: "corosync"}
            exp_annotations:
              summary: "Some metrics of b are missing; the exporter's log has the reason"
  # One fault each, which starts after 15 minutes.
  - interval: 1m
    input_series:
      - series: 'quorate_node_state{job="c", instance="a", node="b", state="not_seen"}'
        values: 0x15 1x15
    alert_rule_test:
      - alertname: CorosyncNodeMissing
        eval_time: 14m
      - alertname: CorosyncNodeMissing
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: "warning", job: "c", node: "b"}
            exp_annotations:
              summary: "b is missing from the membership of at least one node of c"
              description: "Possible causes: corosync is not running there, the network is partitioned, its UDP port is blocked, the authkeys differ, or the path MTU is too small. Run `quorate doctor` there and on another node."
  - interval: 1m
    input_series:
      - series: 'ha_cluster_corosync_quorum_votes{job="c", instance="a", type="total_votes"}'
        values: 3x15 2x15
      - series: 'ha_cluster_corosync_quorum_votes{job="c", instance="a", type="expected_votes"}'
        values: 3x30
    alert_rule_test:
      - alertname: CorosyncVotesMissing
        eval_time: 14m
      - alertname: CorosyncVotesMissing
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: "warning", job: "c", instance: "a"}
            exp_annotations:
              summary: "a has fewer votes than expected"
              description: "Possible causes: a node or the vote of the quorum device is missing, or the expected votes are too high. Run `quorate doctor` there."
  - interval: 1m
    input_series:
      - series: 'quorate_qdevice_state{job="c", instance="a", node="b", state="not_voting"}'
        values: 0x5 1 0x9 1x15
    alert_rule_test:
      - alertname: CorosyncQdeviceNotVoting
        eval_time: 14m
      - alertname: CorosyncQdeviceNotVoting
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: "warning", job: "c", node: "b"}
            exp_annotations:
              summary: "The quorum device does not vote on b"
              description: "Possible causes: qnetd is unreachable or gives this partition no vote, or a heuristic fails. Run `corosync-qdevice-tool -sv` there."
  - interval: 1m
    input_series:
      - series: 'quorate_qdevice_state{job="c", instance="a", node="b", state="not_alive"}'
        values: 0x5 1 0x9 1x15
    alert_rule_test:
      - alertname: CorosyncQdeviceNotAlive
        eval_time: 14m
      - alertname: CorosyncQdeviceNotAlive
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: "warning", job: "c", node: "b"}
            exp_annotations:
              summary: "The quorum device is not alive on b"
              description: "Possible causes: its daemon has died, hangs, or has not reached qnetd, or qnetd is waiting because the node lists differ. Run `corosync-qdevice-tool -s` there."
  - interval: 1m
    input_series:
      - series: 'quorate_qdevice_state{job="c", instance="a", node="b", state="unregistered"}'
        values: 0x5 1 0x9 1x15
    alert_rule_test:
      - alertname: CorosyncQdeviceUnregistered
        eval_time: 14m
      - alertname: CorosyncQdeviceUnregistered
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: "warning", job: "c", node: "b"}
            exp_annotations:
              summary: "The quorum device is not registered on b"
              description: "Possible causes: its daemon was not started or has exited, or that node's corosync.conf has no device. Run `quorate doctor` there."
  - interval: 1m
    input_series:
      - series: 'quorate_node_config_version{job="c", instance="a", node="a"}'
        values: 4x15 5x15
      - series: 'quorate_node_config_version{job="c", instance="a", node="b"}'
        values: 4x30
    alert_rule_test:
      - alertname: CorosyncConfigOutdated
        eval_time: 14m
      - alertname: CorosyncConfigOutdated
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: "warning", job: "c", node: "b"}
            exp_annotations:
              summary: "b last announced the outdated config_version 4"
              description: "Copy corosync.conf there, then reload or start corosync."
  - interval: 1m
    input_series:
      - series: 'quorate_config_reload_failed{job="c", instance="a"}'
        values: 0x15 1x15
    alert_rule_test:
      - alertname: CorosyncReloadFailed
        eval_time: 14m
      - alertname: CorosyncReloadFailed
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: "warning", job: "c", instance: "a"}
            exp_annotations:
              summary: "a refused to reload corosync.conf"
              description: "Look for the cause in corosync's log, as with `journalctl -u corosync`. Fix the file before corosync restarts."
  - interval: 1m
    input_series:
      - series: 'quorate_retransmits_total{job="c", instance="a"}'
        values: 0x11 40x3 40+2000x15
    alert_rule_test:
      - alertname: CorosyncRetransmitting
        eval_time: 14m
      - alertname: CorosyncRetransmitting
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: "warning", job: "c", instance: "a"}
            exp_annotations:
              summary: "a keeps retransmitting messages"
              description: "Possible causes: the path MTU is too small, the network loses packets, or a member is overloaded. `ping -M do -s 1472 PEER` tests the first two."
  - interval: 1m
    input_series:
      - series: 'quorate_local_link_fault{job="c", instance="a", link="0", fault="disabled"}'
        values: 0x15 1x15
    alert_rule_test:
      - alertname: CorosyncLocalLinkDisabled
        eval_time: 14m
      - alertname: CorosyncLocalLinkDisabled
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: "warning", job: "c", instance: "a", link: "0", fault: "disabled"}
            exp_annotations:
              summary: "Link 0 of a is disabled"
              description: "Possible causes: its interface is down, or has lost its address. See `ip address`."
  - interval: 1m
    input_series:
      - series: 'quorate_local_link_fault{job="c", instance="a", link="0", fault="loopback"}'
        values: 0x15 1x15
    alert_rule_test:
      - alertname: CorosyncLinkOnLoopback
        eval_time: 14m
      - alertname: CorosyncLinkOnLoopback
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: "warning", job: "c", instance: "a", link: "0", fault: "loopback"}
            exp_annotations:
              summary: "Link 0 of a is bound to a loopback address"
              description: "Possible cause: /etc/hosts resolves the node's name to that address. If so, correct it and restart corosync."

  # Link 1 to b flaps. The link to c went down with c, and the one to d long ago.
  - interval: 1m
    input_series:
      - series: 'quorate_link_downs_total{job="c", instance="a", node_id="2", node="b", link="1"}'
        values: 0x5 5x20
      - series: 'quorate_link_downs_total{job="c", instance="a", node_id="3", node="c", link="1"}'
        values: 0x5 1x20
      - series: 'quorate_link_downs_total{job="c", instance="a", node_id="4", node="d", link="1"}'
        values: 9x26
      - series: 'quorate_nodes_left_total{job="c", instance="a", node_id="2", node="b"}'
        values: 0x26
      - series: 'quorate_nodes_left_total{job="c", instance="a", node_id="3", node="c"}'
        values: 0x6 1x19
    alert_rule_test:
      - alertname: CorosyncLinkFlapping
        eval_time: 5m
      - alertname: CorosyncLinkFlapping
        eval_time: 7m
        exp_alerts:
          - exp_labels: {severity: warning, job: c, instance: a, node_id: "2", node: b, link: "1"}
            exp_annotations:
              summary: "Link 1 from a to b went down, if only for a moment"
      - alertname: CorosyncLinkFlapping
        eval_time: 20m

  # Node c was cut off, and a was paused. The exporter on b has restarted.
  - interval: 1m
    input_series:
      - series: 'quorate_node_rejoins_total{job="c", instance="a", node="c"}'
        values: 0x5 1x20
      - series: 'quorate_node_rejoins_total{job="c", instance="b", node="c"}'
        values: 0x5 1x20
      - series: 'quorate_node_rejoins_total{job="c", instance="b", node="a"}'
        values: 0x26
      - series: 'quorate_node_rejoins_total{job="c", instance="c", node="a"}'
        values: 0x5 1x20
      - series: 'quorate_pauses_total{job="c", instance="a"}'
        values: 0x5 1x20
      - series: 'quorate_last_pause_timestamp_seconds{job="c", instance="a"}'
        values: 0x5 330x20
      - series: 'quorate_pauses_total{job="c", instance="b"}'
        values: 14x5 10x20
      - series: 'quorate_last_pause_timestamp_seconds{job="c", instance="b"}'
        values: 1x26
    alert_rule_test:
      - alertname: CorosyncNodeRejoined
        eval_time: 7m
        exp_alerts:
          - exp_labels: {severity: warning, job: c, node: c}
            exp_annotations:
              summary: "c has left c and come back"
      - alertname: CorosyncPaused
        eval_time: 7m
        exp_alerts:
          - exp_labels: {severity: warning, job: c, instance: a}
            exp_annotations:
              summary: "corosync on a was not scheduled in time"
              description: "Check for overload, swapping, and suspension or migration of the machine."
      - alertname: CorosyncNodeRejoined
        eval_time: 20m
      - alertname: CorosyncPaused
        eval_time: 20m

  # Node c has restarted cleanly in job `planned`, and after a crash in job `crashed`.
  - interval: 1m
    input_series:
      - series: 'quorate_node_rejoins_total{job="planned", instance="a", node="c"}'
        values: 0x5 1x20
      - series: 'quorate_token_losses_total{job="planned", instance="a"}'
        values: 3x26
      - series: 'quorate_node_rejoins_total{job="crashed", instance="a", node="c"}'
        values: 0x5 1x20
      - series: 'quorate_token_losses_total{job="crashed", instance="a"}'
        values: 3x2 4x23
    alert_rule_test:
      - alertname: CorosyncNodeRejoined
        eval_time: 7m
        exp_alerts:
          - exp_labels: {severity: warning, job: crashed, node: c}
            exp_annotations:
              summary: "c has left crashed and come back"

  # Node a is stalled, and b only loses packets. The spare node has no votes.
  - interval: 1m
    input_series:
      - series: 'quorate_retransmits_total{job="c", instance="a"}'
        values: 0+600x15
      - series: 'quorate_messages_received_total{job="c", instance="a"}'
        values: 0+700x15
      - series: 'quorate_retransmits_total{job="c", instance="b"}'
        values: 0+600x15
      - series: 'quorate_messages_received_total{job="c", instance="b"}'
        values: 0+12000x15
      - series: 'quorate_quorum_too_low{job="c", instance="a"}'
        values: 1x15
      - series: 'quorate_quorum_too_low{job="c", instance="b"}'
        values: 0x15
      - series: 'quorate_node_state{job="c", instance="a", node="spare", state="not_seen"}'
        values: 1x15
      - series: 'quorate_node_configured_votes{job="c", instance="a", node="spare"}'
        values: 0x15
    alert_rule_test:
      - alertname: CorosyncDeliveryStalled
        eval_time: 15m
        exp_alerts:
          - exp_labels: {severity: critical, job: c, instance: a}
            exp_annotations:
              summary: "Retransmits dominate the traffic of a: delivery can be stalled"
              description: "Possible causes: the path MTU is too small, or the network loses packets."
      - alertname: CorosyncQuorumTooLow
        eval_time: 15m
        exp_alerts:
          - exp_labels: {severity: critical, job: c, instance: a}
            exp_annotations:
              summary: "With the quorum settings of a, two partitions can both be quorate"
              description: "Possible causes: the expected votes are too low, or `two_node` is set for more than two nodes. Run `quorate doctor` there."
      - alertname: CorosyncNodeMissing
        eval_time: 15m
  # The survivors of a fencing count a missed ring too. Node 3 is away from a for longer than any
  # window, from b for three minutes, and from c, its only peer, between two scrapes.
  - interval: 1m
    input_series:
      - series: 'quorate_missed_memberships_total{job="c", instance="a"}'
        values: 0x24 1x20
      - series: 'quorate_memberships_total{job="c", instance="a"}'
        values: 0 1x23 2x20
      - series: 'quorate_node_state{job="c", instance="a", node_id="3", state="member"}'
        values: 1 0x23 1x20
      - series: 'quorate_missed_memberships_total{job="c", instance="b"}'
        values: 0x24 1x20
      - series: 'quorate_memberships_total{job="c", instance="b"}'
        values: 0x21 1x2 2x20
      - series: 'quorate_node_rejoins_total{job="c", instance="b", node_id="1"}'
        values: 0x45
      - series: 'quorate_node_rejoins_total{job="c", instance="b", node_id="3"}'
        values: 0x24 1x20
      - series: 'quorate_node_state{job="c", instance="b", node_id="3", state="member"}'
        values: 1x21 0x2 1x20
      - series: 'quorate_missed_memberships_total{job="c", instance="c"}'
        values: 0x24 1x20
      - series: 'quorate_memberships_total{job="c", instance="c"}'
        values: 0x24 2x20
      - series: 'quorate_node_rejoins_total{job="c", instance="c", node_id="3"}'
        values: 0x24 1x20
      - series: 'quorate_node_state{job="c", instance="c", node_id="3", state="member"}'
        values: 1x45
    promql_expr_test:
      - expr: count_over_time(ALERTS{alertname="CorosyncNodeWasOut"}[1h])
        eval_time: 45m
        exp_samples: []
  # Node a sees no change of members, and corosync records no pause. Node b is paused after another
  # node has restarted.
  - interval: 1m
    input_series:
      - series: 'quorate_missed_memberships_total{job="c", instance="a"}'
        values: 0x14 1x5
      - series: 'quorate_memberships_total{job="c", instance="a"}'
        values: 0x14 1x5
      - series: 'quorate_node_state{job="c", instance="a", node_id="3", state="member"}'
        values: 1x13 stale 1x5
      - series: 'quorate_pauses_total{job="c", instance="a"}'
        values: 0x20
      - series: 'quorate_missed_memberships_total{job="c", instance="b"}'
        values: 0x14 1x5
      - series: 'quorate_memberships_total{job="c", instance="b"}'
        values: 0x10 1 2x2 3x5
      - series: 'quorate_node_state{job="c", instance="b", node_id="3", state="member"}'
        values: 1x10 0 1x8
      - series: 'quorate_pauses_total{job="c", instance="b"}'
        values: 0x14 1x5
    alert_rule_test:
      - alertname: CorosyncNodeWasOut
        eval_time: 14m
      - alertname: CorosyncNodeWasOut
        eval_time: 15m
        exp_alerts:
          - exp_labels: {severity: warning, job: c, instance: a}
            exp_annotations:
              summary: "a has skipped a ring number: the cluster may have gone on without it"
          - exp_labels: {severity: warning, job: c, instance: b}
            exp_annotations:
              summary: "b has skipped a ring number: the cluster may have gone on without it"
