#!/bin/bash
# Two hundred commands in a task at once: clients that die and an agent that does leave nothing on any side.
# lab: -m 3 -w 2
# seconds: 60
. "$(dirname "$0")/../lib/test.sh"

figure() { lab exec "$1" ctl metrics | awk -v f="$2" '$1 == f { print $2 }'; }
is() { [ "$(figure "$1" "$2")" = "$3" ]; }
resident_kb() { lab exec "$1" sh -c 'sed -n "s/^VmRSS:[^0-9]*\([0-9]*\).*/\1/p" /proc/$(pgrep -o -x '"$2"')/status'; }
threads() { lab exec m1 sh -c 'pid=$(pgrep -o -x skep-api) && sed -n "s/^Threads:\s*//p" "/proc/$pid/status"'; }
check "Docker's API on m1" start_api m1
check "a task on w1" ctl service create -q --no-resolve-image --name many --stop-grace-period 1s --constraint node.hostname==w1 busybox sleep 3600
container=$(task_on many w1)
processes() { [ "$(lab docker w1 top "$container" | grep -c "$1")" -eq "$2" ]; }
before=$(resident_kb m2 managerd)
folder=$(lab exec m1 mktemp -d)

# `cat` ends with its input, and that when its client is gone or its agent. An engine starts a few at a time best.
# shellcheck disable=SC2016
lab exec m1 sh -c 'cd $0 && for i in 1 2 3 4; do (for k in $(seq 25); do
    id=$(curl -s --unix-socket /run/skep/docker.sock -H "Content-Type: application/json" http://d/containers/many.1/exec \
        -d "{\"AttachStdin\":true,\"AttachStdout\":true,\"Cmd\":[\"cat\"]}" | tr -cd "[:alnum:]\"" | cut -d\" -f4)
    curl -sN --http1.1 --unix-socket /run/skep/docker.sock -H "Connection: Upgrade" -H "Upgrade: tcp" \
        -H "Content-Type: application/json" -d "{}" http://d/exec/$id/start >/dev/null &
    echo $! >>clients
done; wait) & done; wait' "$folder" >/dev/null 2>&1 &
# shellcheck disable=SC2016
lab exec m2 sh -c 'cd $0 && mkfifo quiet && exec 3<>quiet && for i in 1 2 3 4; do (for k in $(seq 25); do
    ctl exec -i many.1 cat <&3 >/dev/null 2>error.$i.$k &
    sleep 0.1
done; wait) & done; wait' "$folder" &
others=$!
eventually 60 "100 sessions of docker's API" is m1 skep_exchanges 100
eventually 60 "100 of ctl exec" is m2 skep_exchanges 100
eventually 5 "200 processes" processes cat 200
check "the endpoint has a thread for each of its sessions" test "$(threads)" -ge 100

check "all clients of the first die" lab exec m1 sh -c 'kill -9 $(cat $0/clients)' "$folder"
eventually 5 "their manager holds nothing of them" is m1 skep_exchanges 0
eventually 5 "and the task no process" processes cat 100
few_threads() { count=$(threads) && echo "$count threads" && [ "$count" -le 40 ]; }
eventually 5 "nor has the endpoint threads for them" few_threads

check "the agent of the others dies" lab kill w1 agentd
all_told() { ! kill -0 $others 2>/dev/null && [ "$(lab exec m2 sh -c 'grep -l "node w1 is gone" $0/error.* | wc -l' "$folder")" -eq 100 ]; }
eventually 10 "each client hears which node is gone" all_told
eventually 5 "nothing is left at the manager" is m2 skep_exchanges 0
same "no bytes either" 0 "$(figure m2 skep_exchange_bytes)"
eventually 5 "nor in the task" processes cat 0
at_most "the manager has its memory back, but for some kB" $((before + 8192)) "$(resident_kb m2 managerd)"

check "the agent is back" lab start w1 agentd
runs_again() { lab exec m2 ctl exec many.1 true; }
eventually 10 "and takes commands" runs_again
lab exec m1 rm -r "$folder"
finish
