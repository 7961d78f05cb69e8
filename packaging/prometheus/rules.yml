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
          summary: "The exporter on {{ $labels.instance }} gets no answer from corosync"
          description: "Possible causes: corosync is down or hangs, or the exporter has no access to it. See the exporter's log."

      - alert: CorosyncNotQuorate
        expr: ha_cluster_corosync_quorate == 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} has no quorum, or its quorum is undecided"
          description: "Its cluster resources can still be running. Run `quorate doctor` there."

      - alert: CorosyncNoToken
        expr: quorate_token_age_seconds > quorate_token_age_limit_seconds
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "No token has been seen on {{ $labels.instance }} for over a minute"
          description: "Possible causes: a firewall blocks corosync's UDP port, or the network loses packets. Run `quorate doctor` there."

      - alert: CorosyncPartitioned
        expr: count by (job) (count by (job, ring_id) (ha_cluster_corosync_rings)) > 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "The nodes of {{ $labels.job }} report {{ $value }} memberships: the cluster can be split"

      - alert: CorosyncQuorumTooLow
        expr: quorate_quorum_too_low == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "With the quorum settings of {{ $labels.instance }}, two partitions can both be quorate"
          description: "Possible causes: the expected votes are too low, or `two_node` is set for more than two nodes. Run `quorate doctor` there."

      # A message that never arrives is retransmitted until it outnumbers all other traffic.
      - alert: CorosyncDeliveryStalled
        expr: |
          rate(quorate_retransmits_total[2m]) > 0.1
          and 2 * rate(quorate_retransmits_total[2m]) > rate(quorate_messages_received_total[2m])
        for: 3m
        labels:
          severity: critical
        annotations:
          summary: "Retransmits dominate the traffic of {{ $labels.instance }}: delivery can be stalled"
          description: "Possible causes: the path MTU is too small, or the network loses packets."

      - alert: CorosyncNodeMissing
        expr: |
          max by (job, node) (quorate_node_state{state=~"dead|leaving|not_seen"}) == 1
          unless on (job, node) max by (job, node) (quorate_node_configured_votes) == 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.node }} is missing from the membership of at least one node of {{ $labels.job }}"
          description: "Possible causes: corosync is not running there, the network is partitioned, its UDP port is blocked, the authkeys differ, or the path MTU is too small. Run `quorate doctor` there and on another node."

      # A clean shutdown does not lose the token.
      - alert: CorosyncTokenLost
        expr: sum by (job) (increase(quorate_token_losses_total[10m])) > 0
        labels:
          severity: warning
        annotations:
          summary: "A node of {{ $labels.job }} has lost the token"
          description: "Possible causes: a node has crashed or was paused, or the network has failed, if only for a moment."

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
          summary: "{{ $labels.instance }} has skipped a ring number: the cluster may have gone on without it"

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
          summary: "corosync on {{ $labels.instance }} holds more than 100 unread events for {{ $labels.program }}"
          description: "They take up corosync's memory. Possible causes: the program hangs, or reads too slowly."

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
          description: "Possible causes: a node or the vote of the quorum device is missing, or the expected votes are too high. Run `quorate doctor` there."

      - alert: CorosyncQdeviceNotVoting
        expr: max by (job, node) (quorate_qdevice_state{state="not_voting"}) == 1
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "The quorum device does not vote on {{ $labels.node }}"
          description: "Possible causes: qnetd is unreachable or gives this partition no vote, or a heuristic fails. Run `corosync-qdevice-tool -sv` there."

      - alert: CorosyncQdeviceNotAlive
        expr: max by (job, node) (quorate_qdevice_state{state="not_alive"}) == 1
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "The quorum device is not alive on {{ $labels.node }}"
          description: "Possible causes: its daemon has died, hangs, or has not reached qnetd, or qnetd is waiting because the node lists differ. Run `corosync-qdevice-tool -s` there."

      - alert: CorosyncQdeviceUnregistered
        expr: max by (job, node) (quorate_qdevice_state{state="unregistered"}) == 1
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "The quorum device is not registered on {{ $labels.node }}"
          description: "Possible causes: its daemon was not started or has exited, or that node's corosync.conf has no device. Run `quorate doctor` there."

      - alert: CorosyncConfigOutdated
        expr: |
          max by (job, node) (quorate_node_config_version)
          < on (job) group_left max by (job) (quorate_node_config_version)
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.node }} last announced the outdated config_version {{ $value }}"
          description: "Copy corosync.conf there, then reload or start corosync."

      - alert: CorosyncReloadFailed
        expr: quorate_config_reload_failed == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} refused to reload corosync.conf"
          description: "Look for the cause in corosync's log, as with `journalctl -u corosync`. Fix the file before corosync restarts."

      - alert: CorosyncRetransmitting
        expr: rate(quorate_retransmits_total[2m]) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} keeps retransmitting messages"
          description: "Possible causes: the path MTU is too small, the network loses packets, or a member is overloaded. `ping -M do -s 1472 PEER` tests the first two."

      - alert: CorosyncLocalLinkDisabled
        expr: quorate_local_link_fault{fault="disabled"} == 1
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "Link {{ $labels.link }} of {{ $labels.instance }} is disabled"
          description: "Possible causes: its interface is down, or has lost its address. See `ip address`."

      - alert: CorosyncLinkOnLoopback
        expr: quorate_local_link_fault{fault="loopback"} == 1
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "Link {{ $labels.link }} of {{ $labels.instance }} is bound to a loopback address"
          description: "Possible cause: /etc/hosts resolves the node's name to that address. If so, correct it and restart corosync."
