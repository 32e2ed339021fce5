#!/bin/bash
# docs/how-to/keep-history.md is true with Debian's Prometheus and syslog server, and the dashboard finds the services' usage.
# lab: -m 1 -w 0
# seconds: 90
# shellcheck disable=SC2016 # inner shells expand these
. "$(dirname "$0")/../lib/test.sh"
. "$here/lib/page.sh"
work=$(mktemp -d -p /tmp)
printed=$work/printed
trap 'rm -rf "$work"' EXIT

# The packages are only unpacked: installed, Prometheus would run on this machine.
unpack() (
    cd "$work" && apt-get -qq -o APT::Sandbox::User=root download prometheus inetutils-syslogd &&
        printf '%s\n' ./*.deb | xargs -I FILE dpkg-deb -x FILE . && touch "$printed"
)
run() { lab exec "${1/workstation/client}" bash -ec "cd $work; PATH=\$PATH:$work/usr/bin:$work/usr/sbin; ${2//10.0.0./10.77.0.}"; }
prepare() { "$@"; }
metrics_socket() { # these hosts have no systemd
    # shellcheck disable=SC2034 # follow reads it
    omit_block=yes
    run m1 'setsid systemd-socket-activate -l 4781 --inetd -a "$(command -v ctl)" --timeout 5s metrics --http >/dev/null 2>&1 </dev/null &'
}
syslog_server() {
    echo "*.* $work/received" >"$work/syslog.conf"
    run client 'syslogd -n --inet --no-klog --no-unixaf --no-forward -f syslog.conf -D none -P syslog.pid >syslog.log 2>&1 </dev/null &'
}
server_has_line() { eventually 30 "the server has the line" grep 'web.*ready for orders' "$work/received"; }
own_log() { ctl service logs "$(ctl service ps -q -f desired-state=running web)" 2>&1; }
log_is_missing() { own_log | grep 'does not support reading'; }
start_is_refused() { ctl service ps --no-trunc web | grep 'connection refused'; }
syslog() { ctl service update -d --log-driver syslog --log-opt "syslog-address=$1://10.77.0.200:514" "${@:2}" web; }

check "Debian's programs" unpack || finish
check "a service" ctl service create -d --no-resolve-image --name web --stop-grace-period 0s --update-monitor 1s busybox:latest \
    sh -c 'while echo ready for orders; do sleep 1; done'
follow how-to/keep-history.md || finish
says "the line is also the new task's" "ready for orders" own_log
for metric in cpu memory; do
    query=$(jq -r '.panels[].targets[]?.expr' "$here/../../deploy/monitoring/grafana/skep.json" | grep "skep_service_$metric")
    says "data for $query" '"service":"web"' run client "curl -sS http://127.0.0.1:9090/api/v1/query --data-urlencode 'query=$query'"
done
check "the local copy is turned off" syslog udp --log-opt cache-disabled=true
eventually 30 "ctl says why it has no log" log_is_missing
check "a port without a server" syslog tcp
eventually 30 "keeps the task from starting" start_is_refused
finish
