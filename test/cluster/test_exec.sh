#!/bin/bash
# Commands in tasks on any host, files in and out, what they use; nodes that die on the way; and tasks that
# mount the engine's socket.
# lab: -m 3 -w 2
# seconds: 60
# gate: commands in tasks
. "$(dirname "$0")/lib/test.sh"

# Through a manager that leads, and one that does not: each carries what it is asked for.
leader=$(leader) follower=$(followers | head -n 1)
at() { lab exec "$1" ctl "${@:2}"; }
figure() { at "$follower" metrics | awk -v f="$1" '$1 == f { print $2 }'; }
is() { [ "$(figure "$1")" = "$2" ]; }

# on NAME HOST [FLAG...]: one task there.
on() { ctl service create -d --no-resolve-image --name "$1" --constraint "node.hostname==$2" "${@:3}" busybox sleep 3600; }
runs() { [ -n "$(running "$1")" ]; }
check "Docker's API on m1" start_api m1
check "and on w1" start_api w1
check "a task on w1" on there w1
check "a task on w2" on doomed w2
check "one that mounts the engine's socket" on traefik m1 --mount type=bind,source=/var/run/docker.sock,target=/var/run/docker.sock
check "one on w1" on agent w1 --mount type=bind,source=/var/run/docker.sock,target=/var/run/docker.sock
check "one that mounts what cAdvisor does" on cadvisor m1 --mount type=bind,source=/,target=/rootfs,readonly \
    --mount type=bind,source=/var/run,target=/var/run,readonly --mount type=bind,source=/sys,target=/sys,readonly \
    --mount type=bind,source=/var/lib/docker,target=/var/lib/docker,readonly
check "one that mounts what node-exporter does" on exporter w1 --mount type=bind,source=/proc,target=/host/proc,readonly \
    --mount type=bind,source=/sys,target=/host/sys,readonly \
    --mount type=bind,source=/,target=/rootfs,readonly,bind-propagation=rslave
check "one that could write to /run" on writer m1 --restart-condition none --mount type=bind,source=/run,target=/x
for name in there doomed traefik agent cadvisor exporter; do eventually 20 "$name runs" runs $name; done
container=$(lab docker w1 ps -q --filter name=there.1)

# ---- commands ---------------------------------------------------------------------------------------
says "a command runs there, by the task's name" "^${container}$" at "$leader" exec there.1 hostname
says "through another manager, by the container's id" "^${container}$" at "$follower" exec "$container" hostname
exits() { at "$follower" exec there.1 sh -c 'exit 7'; [ $? -eq 7 ]; }
check "with its exit status" exits
both() { [ "$(echo in | at "$follower" exec -i there.1 sh -c 'cat; echo err >&2' 2>/dev/null)" = in ]; }
check "its input, and outputs apart" both
terminal() { lab exec "$follower" script -qec "stty rows 33 cols 101; ctl exec -it there.1 sh -c '$AWAIT_SIZE'" /dev/null </dev/null; }
says "a terminal of the same size" "33 101" terminal
refuses "no such task" "No such container: nobody.1" at "$follower" exec nobody.1 true

# ---- what docker's cp, top and stats do ----------------------------------------------------------------
copy() {
    lab exec "$follower" sh -c 'd=$(mktemp -d) && cd $d && mkdir in && head -c 3000000 /dev/urandom >in/data &&
        ctl cp in there.1:/tmp/there && ctl cp there.1:/tmp/there back && cmp in/data back/data; rc=$?; rm -r $d; exit $rc'
}
check "a directory goes there and comes back" copy
slow_copy="tar -C /run -c slow | { head -c 2000000; sleep 1; cat; } | ctl cp - there.1:/tmp"
lab exec "$follower" truncate -s 3M /run/slow
says "a long copy shows its progress on a terminal" "Copied [0-9.]+MiB" \
    lab exec "$follower" script -qec "$slow_copy" /dev/null </dev/null
says "the processes of a task" "sleep 3600" at "$follower" top there.1
says "what all tasks use" "doomed\.1.* w2 [0-9.]+%" at "$follower" stats --no-stream --format '{{.Name}} {{.Node}} {{.CPUPerc}}'

# ---- ends -------------------------------------------------------------------------------------------
# Quiet readers: `yes` fills what there is of buffers, and no more.
lab exec "$follower" sh -c 'ctl exec there.1 yes | sleep 613' >/dev/null 2>&1 &
holds() { [ "$(figure skep_exchange_bytes)" -gt 0 ]; }
eventually 10 "a client stops reading" holds
sleep 1
bounded() { [ "$(figure skep_exchange_bytes)" -le $((4 << 20)) ]; }
check "and costs some buffers" bounded
lab exec "$follower" sh -c 'ctl exec doomed.1 sh -c "echo begun; exec sleep 600"' >/tmp/skep-doomed.$$ 2>&1 &
session=$!
eventually 10 "a session on w2" grep -qx begun "/tmp/skep-doomed.$$"
eventually 10 "both are counted" is skep_exchanges 2
check "w2 loses its power" lab kill w2
ended() { ! kill -0 $session 2>/dev/null && grep -q "node w2 is gone" "/tmp/skep-doomed.$$"; }
eventually 15 "the session ends, and names the node" ended
check "the other client ends" lab exec "$follower" pkill -f "^sleep 613"
eventually 15 "nothing is left at the manager" is skep_exchanges 0
check "w2 is back" lab start w2
check "the cluster settles" lab settle
rm -f "/tmp/skep-doomed.$$"

# ---- an engine that hangs ---------------------------------------------------------------------------------
m1_carries_nothing() { at m1 metrics | grep '^skep_exchanges' | tee /dev/stderr | grep -qx 'skep_exchanges 0'; }
eventually 10 "the earlier commands have left nothing at m1" m1_carries_nothing
check "w1's engine hangs" lab pause w1 dockerd
lab exec m1 sh -c "for i in \$(seq 300); do curl -s -m 2 --unix-socket /run/skep/docker.sock http://d/containers/$container/top & done; wait" >/dev/null
says "who gave up asking it is in nobody's way" '"Hostname": ?"w1"' lab exec m1 curl -s -m 30 --unix-socket /run/skep/docker.sock http://d/nodes
eventually 10 "and nothing is left of it" m1_carries_nothing
check "the engine goes on" lab resume w1 dockerd

# ---- in place of the engine's socket ------------------------------------------------------------------
# asks HOST TASK SOCKET PATH [CURL-FLAG...]: through a task's own view of the host.
asks() {
    local pid
    pid=$(lab docker "$1" inspect -f '{{.State.Pid}}' "$(lab docker "$1" ps -q --filter "name=$2")")
    lab exec "$1" curl -s "${@:5}" --unix-socket "/proc/$pid/root$3" "http://d/v1.41$4"
}
says "finds the whole cluster there" '"Hostname": ?"w1"' asks m1 traefik.1 /var/run/docker.sock /nodes
says "to look at only" "for reading only" asks m1 traefik.1 /var/run/docker.sock /nodes -X POST
says "on a worker it finds what workers say" "This node is not a swarm manager" asks w1 agent.1 /var/run/docker.sock /nodes
says "and that host's own containers" '/there\.1' asks w1 agent.1 /var/run/docker.sock /containers/json
says_not "but no others" 'traefik' asks w1 agent.1 /var/run/docker.sock /containers/json -f
says "to look at only" "for reading only" asks w1 agent.1 /var/run/docker.sock "/containers/$container/stop" -X POST
for socket in /var/run/docker.sock /rootfs/run/docker.sock; do
    says "cAdvisor finds the cluster at $socket" '"Hostname": ?"w1"' asks m1 cadvisor.1 $socket /nodes
    says "not the engine" "for reading only" asks m1 cadvisor.1 $socket /containers/create -X POST
done
says "node-exporter neither" "for reading only" asks w1 exporter.1 /rootfs/run/docker.sock /containers/create -X POST
says "both see what they measure" memory at m1 exec cadvisor.1 ls /sys/fs/cgroup /sys/devices/system
says "of processes too" "^cpu " at m1 exec exporter.1 cat /host/proc/stat
hidden='/rootfs/var/lib/skep /rootfs/run/skep /rootfs/var/lib/docker/overlay2'
# shellcheck disable=SC2086
empty() { lacks '^[^:]+$' at m1 exec "$1" ls ${2:-$hidden}; }
check "no keys, and no other containers' files" empty cadvisor.1 "$hidden /var/lib/docker/overlay2 /var/run/skep"
check "in the other neither" empty exporter.1
says "what could be written to is refused" "Rejected.*allow-engine-access" ctl service ps --no-trunc writer

# ---- a host's policy ----------------------------------------------------------------------------------
policy() { lab exec w1 sh -c "echo '$1' >/etc/skep/agentd.conf" && lab stop w1 agentd && lab start w1 agentd && lab settle; }
check "w1 lets others only look" policy "engine-calls read"
refuses "a command is refused, with what to change" 'would need "engine-calls exec"' at "$follower" exec there.1 true
says "its processes are shown, without their arguments" " sleep$" at "$follower" top there.1
check "as it was" policy ""
check "the services go" ctl service rm there doomed traefik agent cadvisor exporter writer
for host in m1 w1; do lab exec $host sh -c 'kill $(pgrep -f "^ctl api --listen"); rm -f /run/skep/docker*.sock'; done
finish
