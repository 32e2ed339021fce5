#!/bin/bash
# The pause for the copy of a volume always ends, and does not harm the task or hide that it is unhealthy.
# lab: own
# seconds: 400
# shellcheck disable=SC2016 # the scripts run in hosts and containers
. "$(dirname "$0")/lib/test.sh"
trap 'lab down' EXIT
DATA=/var/lib/docker/volumes/db/_data

# The task counts in a file. This rsync waits while the count stands still, for as many half seconds as the file `stall` says.
TASK='trap exit TERM; while sleep 0.1; do echo $((n += 1)) >/data/tick; done'
SLOW_RSYNC='#!/bin/sh
for _ in $(seq "$(cat /from/stall 2>/dev/null || echo 0)"); do
    tick=$(cat /from/tick); sleep 0.5; [ "$tick" = "$(cat /from/tick)" ] || break
done
exec /usr/bin/real-rsync "$@"'

stall() { lab exec w1 sh -c "echo $1 >$DATA/stall"; }
inspect() { lab docker w1 inspect --format "$1" "$container"; }
engine_says() { [ "$(inspect "{{.State.$1}}")" = "$2" ]; }
find_container() {
    container=$(task_on db w1)
    freezer=$(find /sys/fs/cgroup -path "*/$container/freezer.state" 2>/dev/null | grep . ||
        find /sys/fs/cgroup -path "*/$container/cgroup.freeze" 2>/dev/null)
}
is_frozen() { grep -qxE 'FROZEN|1' "$freezer"; }
is_thawed() { grep -qxE 'THAWED|0' "$freezer"; }
backup() { lab exec m1 timeout 120 ctl volume backup db /dev/null; }
backups() { for _ in $(seq "$1"); do backup || return; done; }
agent_said() { lab logs w1 agentd | grep -E "$1"; }
pauses() { agent_said volume.pause | wc -l; }
paused_more_than() { [ "$(pauses)" -gt "$1" ]; }
tasks_say() { ctl service ps --no-trunc db | grep -E "$1"; }
task_is_well() { [[ $(ctl service ps --format '{{.Error}}{{.CurrentState}}' db | head -n 1) = Running* ]]; }
# Starts a backup whose pause does not end by itself.
hold_pause() {
    stall 1000
    backup >/dev/null 2>&1 &
    eventually 30 "a backup freezes the task" is_frozen || finish
    sleep 0.5
}
hold_long_pause() {
    hold_pause
    eventually 30 "that pause is given up" paused_more_than "$(pauses)"
    eventually 30 "for a longer one" is_frozen
}

check "a cluster" lab up -m 1 -w 1 || finish
check "the worker stays a member while its agent is away" ctl swarm update --dispatcher-heartbeat 30s
echo "  engine $(lab docker w1 info --format '{{.ServerVersion}}, cgroup v{{.CgroupVersion}}')"
check "an rsync that can stall" lab exec w1 sh -ec 'mkdir -p /run/slow/bin; cd /run/slow/bin; cp /usr/bin/rsync real-rsync
    echo "$0" >rsync; chmod +x rsync; mount -t overlay -o lowerdir=/run/slow:/usr none /usr' "$SLOW_RSYNC"
check "a task that fails with its first failed check" ctl service create -d --no-resolve-image --name db \
    --constraint node.hostname==w1 \
    --mount src=db,dst=/data --restart-delay 0s --stop-grace-period 3s --health-cmd 'test -e /data/well' --health-interval 500ms \
    --health-retries 1 --health-start-period 1h --ready-cmd true --ready-interval 1s --ready-timeout 60s --ready-retries 1 \
    busybox sh -c "$TASK"
eventually 60 "it starts" engines_run db 1 || finish
find_container

# ---- checks and execs
eventually 30 "a backup in the start period" backup
check "does not end that period" engine_says Health.Status starting
lab exec w1 touch $DATA/well
eventually 30 "the task becomes healthy" task_is_well
lab exec w1 sh -c "until [ -e /run/enough ]; do docker exec $container true; done" >/dev/null 2>&1 &
check "backups beside a loop of execs" backups 5
lab exec w1 touch /run/enough
check "leave the task running" is_thawed || finish
wait
stall 12
backup &
eventually 30 "a backup freezes the task" is_frozen
check "ctl exec waits for the end of the pause" ctl exec db.1 true
wait $!
same "a backup whose last pass is long succeeds" 0 $?
eventually 30 "the checks pass again" engine_says Health.Status healthy
says_not "the task was never unready or unhealthy" 'task.state.*from=RUNNING' lab logs w1 agentd

# ---- the engine or the agent fails in a pause
hold_pause
check "the engine and the agent hang" eval 'lab pause w1 agentd && lab pause w1 dockerd'
eventually 20 "the pause ends" is_thawed || finish
stall 0
check "both go on" eval 'lab resume w1 dockerd && lab resume w1 agentd'
eventually 30 "the pause counts as given up" agent_said 'volume.pause.*copied=0'
wait

hold_pause
check "the agent dies" lab kill w1 agentd
eventually 20 "the pause ends" is_thawed
check "the agent starts again" lab start w1 agentd
check "the cluster settles" lab settle
stall 0
eventually 60 "a backup works again" backup

hold_long_pause
check "the agent dies with all its processes" lab exec w1 sh -c 'kill -9 $(pgrep -x skep-thaw) $(pgrep -x agentd)'
check "the task stays frozen" is_frozen
check "its cgroup cannot be changed" lab exec w1 mount --bind -o ro "$freezer" "$freezer"
check "the agent starts again" lab start w1 agentd
eventually 60 "the task reports the failure" tasks_say 'still paused'
check "its cgroup can be changed again" lab exec w1 umount "$freezer"
eventually 20 "the pause ends" is_thawed
eventually 30 "the task is well" task_is_well
eventually 30 "the checks pass again" engine_says Health.Status healthy
same "it is still the same container" "$container" "$(task_on db w1)"

# ---- the task ends
hold_long_pause # It outlasts the grace period.
check "an update in a pause" ctl service update -d --force db
eventually 30 "stops the task" engine_says Status exited
stall 0
check "within its grace period" engine_says ExitCode 0
eventually 60 "the next task is well" task_is_well
find_container

hold_pause
eventually 30 "its checks fail in the pause" engine_says Health.Status unhealthy
lab exec w1 rm $DATA/well
stall 0
eventually 60 "a task whose checks go on failing is stopped" tasks_say 'unhealthy container'
lab exec w1 touch $DATA/well
eventually 60 "the next task is well" task_is_well
find_container

hold_pause
check "a host with a frozen container can lose power" lab kill w1
finish
