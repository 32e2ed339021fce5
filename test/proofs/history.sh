#!/bin/bash
# A thousand updates of each of a hundred services leave the store and the manager's memory flat.
# lab: -m 1 -w 0
# seconds: 600
. "$(dirname "$0")/../cluster/lib/test.sh"

# deploy FROM TO: each round changes the environment of all services of four stacks. They have no tasks.
deploy() {
    lab exec m1 bash -s "$1" "$2" <<'END'
for stack in flat{1..4}; do
    for ((round = $1; round <= $2; round++)); do
        ROUND=$round ctl stack deploy --resolve-image never -c /run/flat.yml $stack >/dev/null || exit
    done &
done
wait
END
}
rss_kib() { lab exec m1 sh -c "grep -h VmRSS /proc/\$(pgrep -x managerd)/status" | awk '{ print $2 }'; }
store_kib() { lab exec m1 sh -c 'ctl cluster backup /run/flat.backup >/dev/null 2>&1 && du -k --apparent-size /run/flat.backup; rm /run/flat.backup' | cut -f1; }
revisions() { ctl "$1" history --format '{{.Revision}}' "$2" | xargs; }

{
    echo "services:"
    for i in $(seq 25); do
        echo "  s$i: {image: busybox, environment: {ROUND: \"\${ROUND}\"}, deploy: {replicas: 0}}"
    done
} | lab exec m1 sh -c 'cat >/run/flat.yml'

# The managers remember the results of the last 32 768 calls, so both measurements come after that many.
same "400 updates of each service" "" "$(deploy 0 400 2>&1)"
memory=$(rss_kib) store=$(store_kib)
same "600 more" "" "$(deploy 401 1000 2>&1)"
# Memory is read first, because the backup that measures the store takes some.
memory_after=$(rss_kib) store_after=$(store_kib)
echo "# after 400 updates: managerd $memory KiB, store $store KiB; after 1000: $memory_after KiB, $store_after KiB"
at_most "the store in KiB" $((store + store / 20)) "$store_after"
at_most "managerd's memory in KiB" $((memory + memory / 4)) "$memory_after"
same "a stack has its last ten revisions" "$(seq 992 1001 | xargs)" "$(revisions stack flat1)"
same "and so has a service" "$(seq 992 1001 | xargs)" "$(revisions service flat4_s25)"
check "the stacks are removed" ctl stack rm flat{1..4}
lab exec m1 rm /run/flat.yml
finish
