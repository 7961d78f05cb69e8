# shellcheck shell=bash
# What the scenarios share. They run in the guest, as root.
#
# A scenario alternates between steps and checks. A step that fails ends it. lab/systemd/run finds the checks by
# the `check "NAME"` at the start of their lines, so each needs a name of its own.
set -euo pipefail

units=(quorate-exporter quorate-qdevice quorate-track-file quorate-notify@log)

# check NAME COMMAND..: records whether the command succeeds. `set -e` does not apply within the command.
check() {
    local outcome=ok
    "${@:2}" || outcome=FAILED
    printf '%s\t%s\n' "$outcome" "$1" >>"$0.results"
    echo "$outcome after $SECONDS s: $1" | tee >(logger --tag lab)
}

# Repeats a command until it succeeds, for up to a minute.
eventually() {
    local deadline=$((SECONDS + 60))
    until "$@"; do
        [ "$SECONDS" -lt "$deadline" ] || return
        sleep 0.5
    done
}

# Whether a command succeeds without any output.
finds_nothing() {
    local found
    found=$("$@") && echo "$found" && [ -z "$found" ]
}

# Writes an executable shell script: its path, then its lines.
script() {
    printf '%s\n' '#!/bin/sh' "${@:2}" | install -D /dev/stdin "$1"
}

# Installs a package, and configures corosync, keepalived, a device and a hook. Starts nothing.
set_up() {
    {
        echo "Debian $(</etc/debian_version), Linux $(uname -r)"
        dpkg-query --show corosync keepalived systemd
    } >/lab/versions
    dpkg --install "$1"
    cp /lab/corosync.conf /etc/corosync
    cp /usr/share/doc/quorate/examples/keepalived.conf /etc/keepalived
    script /etc/quorate/qdevice 'logger --tag device-check ran' 'test ! -e /run/vote-no'
    script /etc/quorate/notify.d/log 'printenv QUORATE >>/run/hook.log'
}

vote() {
    case $1 in
    yes) rm -f /run/vote-no ;;
    no) touch /run/vote-no ;;
    esac
}

# Prints for each unit a value that changes whenever it starts.
invocations() { systemctl show --value --property=InvocationID "$@"; }

# Prints what a unit has logged since it was last started.
log_of() { journalctl --quiet --output=cat "_SYSTEMD_INVOCATION_ID=$(invocations "$1")"; }

known_units() { systemctl list-units --all --plain --no-legend 'quorate-*'; }

quorum_is() { [[ $(corosync-quorumtool -s) =~ Quorate:\ +$1 ]]; }
file_holds() { [ "$(cat /run/quorate/quorum)" = "$1" ]; }
hook_was_told() { [ "$(tail -n 1 /run/hook.log)" = "$1" ]; }
metric_is() { curl --silent --max-time 20 http://localhost:9664/metrics | grep -x "$1 $2" >/dev/null; }

keepalived_states() { log_of keepalived | grep -oiP 'entering \K\w+(?= state)'; }
has_address() { [ -n "$(ip address show to 192.0.2.10)" ]; }
address_is_held() { [ "$(keepalived_states | tail -n 1)" = MASTER ] && has_address; }
# The state is the evidence: keepalived also lacks the address for its first seconds.
address_is_given_up() { [ "$(keepalived_states | tail -n 1)" = FAULT ] && ! has_address; }

all_report_quorum() {
    quorum_is Yes && file_holds 0 && hook_was_told yes && metric_is ha_cluster_corosync_quorate 1
}

all_report_no_quorum() {
    quorum_is No && file_holds -254 && hook_was_told no && metric_is ha_cluster_corosync_quorate 0
}

all_report_no_corosync() {
    file_holds -254 && hook_was_told unknown && metric_is quorate_up 0
}

start_all() { systemctl start corosync "${units[@]}" keepalived; }
