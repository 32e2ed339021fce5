#!/bin/bash
# A thousand services created and removed: nothing is left of them, in memory neither.
# lab: -m 3 -w 2
# seconds: 240
# shellcheck disable=SC2086 # The lists of hosts are split into words.
. "$(dirname "$0")/../lib/test.sh"

# own_memory DAEMON HOST...: the anonymous memory in KiB of each, one per line.
own_memory() {
    local daemon=$1 h
    shift
    for h; do lab exec "$h" sh -c "grep -h RssAnon /proc/\$(pgrep -x $daemon)/status" | awk '{ print $2 }'; done
}
most() { sort -n | tail -n 1; }

# churn FROM TO: services without a place to run, created and removed on m1, four at a time.
churn() {
    lab exec m1 bash -s "$1" "$2" <<'END'
again() { # WHAT-A-REPETITION-SAYS COMMAND...: between two leaders a call fails, though it may have been carried out
    local said
    for _ in 1 2 3 4 5; do
        said=$("${@:2}" 2>&1) || [[ $said =~ $1 ]] && return
        sleep 1
    done
    echo "$said"
}
one() {
    again "already exists" ctl service create -q --detach --no-resolve-image --name "churn-$1" --replicas 2 \
        --constraint node.labels.moon==yes --env "NUMBER=$1" busybox true
    again "no such|not found" ctl service rm "churn-$1"
}
for worker in 0 1 2 3; do
    for ((i = $1 + worker; i <= $2; i += 4)); do one $i; done &
done
wait
END
}
real_churn() { # with containers
    local i
    for i in 1 2 3 4 5; do
        create "real-$i" 4 >/dev/null && eventually 30 "4 containers run" engines_run "real-$i" 4
        check "remove them" ctl service rm "real-$i"
    done
    eventually 30 "no container is left" no_containers
}

agentd_fits() {
    local h
    [ "$(own_memory agentd $everyone | most)" -le 8192 ] && return
    for h in $everyone; do
        lab exec "$h" sh -c "grep -hE '^(Rss|Anonymous|Private)' /proc/\$(pgrep -x agentd)/smaps_rollup" | tr -s ' \n' ' '
        echo "on $h"
    done
    false
}

managers="m1 m2 m3" everyone="m1 m2 m3 w1 w2"
# Logs of a few hundred entries, so that what they keep in memory is at its size early.
check "a short log" ctl swarm update --snapshot-interval 500
small() { [ "$(own_memory managerd $managers | most)" -le 12288 ]; }
eventually 70 "an idle managerd gives back what its start needed" small
at_most "an idle managerd: KiB of its own" 12288 "$(own_memory managerd $managers | most)"
eventually 30 "an idle agentd gives back what its start needed" agentd_fits
at_most "an idle agentd: KiB of its own" 8192 "$(own_memory agentd $everyone | most)"
prints_nothing "500 services come and go" churn 1 500
real_churn
# shellcheck disable=SC2086
before=$(own_memory managerd $managers | most)
prints_nothing "another 500" churn 501 1000
# shellcheck disable=SC2086
after=$(own_memory managerd $managers | most)
at_most "managerd grows by KiB in the second half" 2048 $((after - before))
managerd_fits() { [ "$(own_memory managerd $managers | most)" -le 12288 ]; }
eventually 45 "managerd after a thousand services, when it rests: at most 12288 KiB" managerd_fits
eventually 30 "agentd after them: at most 8192 KiB" agentd_fits
check "the log as it was" ctl swarm update --snapshot-interval 10000
prints_nothing "nothing is left in the store" eval 'ctl service ls -q && ctl node ps -q m1 m2 m3 w1 w2'
finish
