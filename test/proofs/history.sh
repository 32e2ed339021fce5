#!/bin/bash
# A thousand updates of each of a hundred services leave the store and the manager's memory flat.
# lab: -m 1 -w 0
# seconds: 600
. "$(dirname "$0")/../cluster/lib/test.sh"

# deploy FROM TO: each round changes the environment of all services, which have no tasks.
deploy() {
    lab exec m1 bash -s "$1" "$2" <<'END'
for ((round = $1; round <= $2; round++)); do
    ROUND=$round ctl stack deploy --resolve-image never -c /run/flat.yml flat >/dev/null || exit
done
END
}
rss_kib() { lab exec m1 sh -c "grep -h VmRSS /proc/\$(pgrep -x managerd)/status" | awk '{ print $2 }'; }
store_kib() { lab exec m1 sh -c 'ctl cluster backup /run/flat.backup >/dev/null 2>&1 && du -k --apparent-size /run/flat.backup; rm /run/flat.backup' | cut -f1; }
revisions() { ctl "$1" history --format '{{.Revision}}' "$2" | xargs; }

{
    echo "services:"
    for i in $(seq 100); do
        echo "  s$i: {image: busybox, environment: {ROUND: \"\${ROUND}\"}, deploy: {replicas: 0}}"
    done
} | lab exec m1 sh -c 'cat >/run/flat.yml'

# The managers remember the results of the last 32 768 calls, so both measurements come after that many.
check "400 updates of each service" deploy 0 400
memory=$(rss_kib) store=$(store_kib)
check "600 more" deploy 401 1000
echo "# after 400 updates: managerd $memory KiB, store $store KiB; after 1000: $(rss_kib) KiB, $(store_kib) KiB"
at_most "the store in KiB" $((store + store / 20)) "$(store_kib)"
at_most "managerd's memory in KiB" $((memory + memory / 4)) "$(rss_kib)"
same "the stack has its last ten revisions" "$(seq 992 1001 | xargs)" "$(revisions stack flat)"
same "and so has a service" "$(seq 992 1001 | xargs)" "$(revisions service flat_s100)"
check "the stack is removed" ctl stack rm flat
lab exec m1 rm /run/flat.yml
finish
