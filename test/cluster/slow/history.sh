#!/bin/bash
# A thousand updates of each of a hundred services leave the store and the manager's memory flat.
# lab: -m 1 -w 0
# seconds: 600
. "$(dirname "$0")/../lib/test.sh"

# deploy FROM TO: each round changes the environment of all services of four stacks. They have no tasks.
deploy() {
    lab exec m1 bash -s "$1" "$2" <<'END'
jobs=()
for stack in flat{1..4}; do
    for ((round = $1; round <= $2; round++)); do
        ROUND=$round ctl stack deploy --resolve-image never -c /run/flat.yml $stack >/dev/null || exit
    done &
    jobs+=($!)
done
for job in "${jobs[@]}"; do wait "$job" || exit; done
END
}
# The log in memory grows until a snapshot, every 10 000 updates, so only the peaks of the resident memory are comparable.
peak_kib() { lab exec m1 sh -c "grep -h VmHWM /proc/\$(pgrep -x managerd)/status" | awk '{ print $2 }'; }
# A backup would add its own memory to the peak, so the newest snapshot measures the store.
store_kib() { lab exec m1 sh -c 'du -k --apparent-size /var/lib/skep/raft/snap-* 2>/dev/null' | tail -n 1 | cut -f 1; }
revisions() { ctl "$1" history --format '{{.Revision}}' "$2" | xargs; }

{
    echo "services:"
    for i in $(seq 25); do
        echo "  s$i: {image: busybox, environment: {ROUND: \"\${ROUND}\"}, deploy: {replicas: 0}}"
    done
} | lab exec m1 sh -c 'cat >/run/flat.yml'

check "the stacks are created" deploy 0 0
for ((count = 100; count <= 1000; count += 100)); do
    check "$count updates of each service" deploy $((count - 99)) $count || finish
    memory[count]=$(peak_kib) store[count]=$(store_kib)
    echo "# managerd's peak: ${memory[count]} KiB; store: ${store[count]} KiB"
done
# The store remembers the results of the last 32 768 calls, so both figures rise during the first 400 updates.
at_most "the store in KiB" $((store[500] * 105 / 100)) "${store[1000]}"
at_most "managerd's peak memory in KiB" $((memory[500] * 105 / 100)) "${memory[1000]}"
same "a stack has its last ten revisions" "$(seq 992 1001 | xargs)" "$(revisions stack flat1)"
same "and so has a service" "$(seq 992 1001 | xargs)" "$(revisions service flat4_s25)"
check "the stacks are removed" ctl stack rm flat{1..4}
lab exec m1 rm /run/flat.yml
finish
