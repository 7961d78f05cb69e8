# Alerts for `quorate exporter`. Each cluster is expected to be a job of its own, with all of its nodes.
groups:
  - name: corosync
    rules:
      - alert: CorosyncDown
        expr: quorate_up == 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: corosync on {{ $labels.instance }} is down or unresponsive

      - alert: CorosyncNotQuorate
        expr: ha_cluster_corosync_quorate == 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} has no quorum: its cluster resources are stopped"

      - alert: CorosyncNoToken
        expr: quorate_token_age_seconds > quorate_token_age_limit_seconds
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} has no token and cannot form a membership: check its firewall"

      - alert: CorosyncPartitioned
        expr: count by (job) (count by (job, ring_id) (ha_cluster_corosync_rings)) > 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.job }} is split: its nodes are in {{ $value }} memberships"

      - alert: CorosyncQuorumTooLow
        expr: quorate_quorum_too_low == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} expects so few votes that two partitions can be quorate"

      # A message that never arrives is retransmitted until it outnumbers all other traffic.
      - alert: CorosyncDeliveryStalled
        expr: |
          rate(quorate_retransmits_total[2m]) > 0.1
          and 2 * rate(quorate_retransmits_total[2m]) > rate(quorate_messages_received_total[2m])
        for: 3m
        labels:
          severity: critical
        annotations:
          summary: "A member does not receive what {{ $labels.instance }} retransmits: check the path MTU"

      - alert: CorosyncNodeMissing
        expr: |
          max by (job, node) (quorate_node_state{state=~"dead|leaving|not_seen"}) == 1
          unless on (job, node) max by (job, node) (quorate_node_configured_votes) == 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.node }} is not a member of {{ $labels.job }}"
          description: "corosync is not running there, its UDP port is blocked, the authkeys differ, or the path MTU is too small. Run `quorate doctor` there and on a member."

      # A clean shutdown does not lose the token.
      - alert: CorosyncTokenLost
        expr: sum by (job) (increase(quorate_token_losses_total[10m])) > 0
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.job }} has lost a node or its network, if only for a moment"

      # A node that returns can raise the count on the nodes that stayed, so a node that has seen the members
      # change is not blamed. It was out all the same if it was paused, or if all of several peers have rejoined it.
      - alert: CorosyncNodeWasOut
        expr: |
          increase(quorate_missed_memberships_total[10m]) > 0
          unless on (job, instance) (
            (changes(quorate_node_state{state="member"}[15m]) > 0 or increase(quorate_memberships_total[15m]) > 1.5)
            unless on (job, instance) increase(quorate_pauses_total[10m]) > 0
            unless on (job, instance) (
              min by (job, instance) (increase(quorate_node_rejoins_total[10m])) > 0
              and count by (job, instance) (quorate_node_rejoins_total) > 1
            )
          )
        labels:
          severity: warning
        annotations:
          summary: The cluster went on without {{ $labels.instance }}, which may not have noticed

      # A node that was cut off sees all others rejoin, so most of its peers must agree.
      # A planned restart loses no token.
      - alert: CorosyncNodeRejoined
        expr: |
          avg by (job, node) (increase(quorate_node_rejoins_total[10m]) > bool 0) > 0.5
          unless on (job) sum by (job) (increase(quorate_token_losses_total[20m])) == 0
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.node }} has left {{ $labels.job }} and come back"

      # The count drops to 10 when the exporter restarts, which is no new pause.
      - alert: CorosyncPaused
        expr: increase(quorate_pauses_total[10m]) > 0 and changes(quorate_last_pause_timestamp_seconds[10m]) > 0
        labels:
          severity: warning
        annotations:
          summary: "corosync on {{ $labels.instance }} was not scheduled in time"
          description: "Check for overload, swapping, and suspension or migration of the machine."

      # All links go down when their node leaves.
      - alert: CorosyncLinkFlapping
        expr: |
          increase(quorate_link_downs_total[10m]) > 0
          unless on (job, instance, node_id) increase(quorate_nodes_left_total[15m]) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "Link {{ $labels.link }} from {{ $labels.instance }} to {{ $labels.node }} went down, if only for a moment"

      - alert: CorosyncLinkDown
        expr: |
          quorate_link_connected == 0
          and on (job, instance, node_id) quorate_node_state{state="member"} == 1
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "Link {{ $labels.link }} from {{ $labels.instance }} to {{ $labels.node }} is down"

      - alert: CorosyncEventsNotRead
        expr: quorate_ipc_queued > 100
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.program }} on {{ $labels.instance }} does not read its events, so corosync's memory grows"

      - alert: CorosyncNotReadable
        expr: ha_cluster_scrape_success{collector="corosync"} == 0 and on (job, instance) quorate_up == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: Some metrics of {{ $labels.instance }} are missing; the exporter's log has the reason

      - alert: CorosyncVotesMissing
        expr: |
          ha_cluster_corosync_quorum_votes{type="total_votes"}
          < ignoring (type) ha_cluster_corosync_quorum_votes{type="expected_votes"}
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} has fewer votes than expected"
          description: "A node or the quorum device is missing. `quorate doctor` shows which."

      - alert: CorosyncQdeviceNotVoting
        expr: max by (job, node) (quorate_qdevice_state{state="not_voting"}) == 1
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "The quorum device does not vote on {{ $labels.node }}"
          description: "qnetd is unreachable or chose another partition, or a heuristic fails. `corosync-qdevice-tool -sv` there shows which."

      - alert: CorosyncQdeviceNotAlive
        expr: max by (job, node) (quorate_qdevice_state{state="not_alive"}) == 1
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "The quorum device is not alive on {{ $labels.node }}"
          description: "Its daemon has died, hangs, or has never reached qnetd. `corosync-qdevice-tool -s` there shows which."

      - alert: CorosyncQdeviceUnregistered
        expr: max by (job, node) (quorate_qdevice_state{state="unregistered"}) == 1
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "The quorum device is not registered on {{ $labels.node }}"
          description: "Start corosync-qdevice there, if that node's corosync.conf has a device."

      - alert: CorosyncConfigOutdated
        expr: |
          max by (job, node) (quorate_node_config_version)
          < on (job) group_left max by (job) (quorate_node_config_version)
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.node }} last announced the outdated config_version {{ $value }}"
          description: "corosync exits when it joins with an older version. Copy corosync.conf there, then reload or start it."

      - alert: CorosyncReloadFailed
        expr: quorate_config_reload_failed == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} refused to reload corosync.conf"
          description: "`journalctl -u corosync` names the cause. Fix the file before corosync restarts."

      - alert: CorosyncRetransmitting
        expr: rate(quorate_retransmits_total[2m]) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} keeps retransmitting messages"
          description: "The path MTU is too small, the network loses packets, or a member is overloaded. `ping -M do -s 1472 PEER` tests the first two."

      - alert: CorosyncLocalLinkDisabled
        expr: quorate_local_link_fault{fault="disabled"} == 1
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "Link {{ $labels.link }} of {{ $labels.instance }} is disabled"
          description: "Its interface is down or has lost its address. See `ip address`."

      - alert: CorosyncLinkOnLoopback
        expr: quorate_local_link_fault{fault="loopback"} == 1
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "Link {{ $labels.link }} of {{ $labels.instance }} is bound to a loopback address"
          description: "Fix the node's name in /etc/hosts, then restart corosync."
