#!/bin/bash
# The metrics of a service's processor time and memory agree with the engine's, and outlast agents and tasks.
# lab: -m 1 -w 0
# seconds: 30
# shellcheck disable=SC2016 # inner shells expand these
. "$(dirname "$0")/lib/test.sh"

metric() { ctl metrics | sed -n "s/^skep_service_$1{service=\"busy\",stack=\"\"} //p" | grep .; }
near() { echo "$1 and $2" && jq -en "($1 / $2 - 1 | fabs) < 0.05"; }
containers() { lab docker m1 ps -q -f name=busy; }
engine_seconds() {
    containers | xargs -I ID lab exec m1 curl -sS --unix-socket /var/run/docker.sock 'http://localhost/containers/ID/stats?stream=0' |
        jq -s 'map(.cpu_stats.cpu_usage.total_usage) | add / 1e9'
}
engine_bytes() { containers | xargs lab docker m1 stats --no-stream --format '{{.MemUsage}}' | awk '{ sum += $1 } END { printf "%d", sum * 2 ^ 20 }'; }
same_time() { near "$(metric cpu_seconds_total)" "${1:-$(engine_seconds)}"; }
same_memory() { near "$(metric memory_bytes)" "$(engine_bytes)"; }
has_worked() { [ "$(ctl service logs busy | grep -c worked)" = 2 ]; }

check "a service with memory, a cache and some work" ctl service create -d --no-resolve-image --name busy --replicas 2 \
    --stop-grace-period 0s busybox:latest sh -c 'head -c 20000000 /dev/zero | tee /cache >/dev/shm/used
        (ulimit -t 1; while :; do :; done); echo worked; exec sleep 1d'
eventually 30 "its work is done" has_worked || finish
eventually 20 "its memory is that of docker stats" same_memory
eventually 20 "its processor time is the engine's" same_time
seconds=$(engine_seconds)
check "the agent dies" lab kill m1 agentd
check "and starts" lab start m1 agentd
check "and has its session" lab settle
eventually 20 "the memory is known again" same_memory
check "the time has neither fallen nor jumped" same_time "$seconds"
check "the tasks end" ctl service scale -d busy=0
eventually 20 "the memory is absent" lacks '^skep_service_memory_bytes' ctl metrics
check "the time stays" same_time "$seconds"
finish
