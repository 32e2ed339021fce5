# shellcheck shell=bash
# Divides the processors between managers and agents, with cgroups of version 1 or 2. run.sh sources this file.
# Under load, the groups `agents` and `managers` get half each. Every manager has a group `managers/NUMBER`.
cgroup=''

# shares_create MANAGERS
shares_create() {
    local n
    if grep -qsw cpu /sys/fs/cgroup/cgroup.subtree_control; then
        cgroup=/sys/fs/cgroup/skep-agents.$$
    elif [ -e /sys/fs/cgroup/cpu/cpu.cfs_quota_us ]; then
        cgroup=/sys/fs/cgroup/cpu/skep-agents.$$
    else
        return 1
    fi
    mkdir "$cgroup" "$cgroup"/{agents,managers} || return
    # With the default weight, the whole cluster would count as much as one other process.
    if [ -e "$cgroup/cpu.weight" ]; then
        echo 800 >"$cgroup/cpu.weight" &&
            echo +cpu >"$cgroup/cgroup.subtree_control" &&
            echo +cpu >"$cgroup/managers/cgroup.subtree_control" || return
    else
        echo 8192 >"$cgroup/cpu.shares" || return
    fi
    for ((n = 1; n <= $1; n++)); do mkdir "$cgroup/managers/$n" || return; done
}
shares_remove() { [ ! -d "$cgroup" ] || find "$cgroup" -depth -type d -exec rmdir {} +; }
# shares_enter GROUP PID
shares_enter() { [ -z "$cgroup" ] || echo "$2" >"$cgroup/$1/cgroup.procs" || fail "process $2 cannot enter $cgroup/$1"; }
# shares_limit GROUP [PERCENT]: limits the group to that part of a core in every 100 ms, or lifts its limit.
shares_limit() {
    local quota_us=${2:+$(($2 * 1000))}
    if [ -e "$cgroup/$1/cpu.max" ]; then
        echo "${quota_us:-max}" >"$cgroup/$1/cpu.max"
    else
        echo "${quota_us:--1}" >"$cgroup/$1/cpu.cfs_quota_us"
    fi || fail "the limit of $cgroup/$1 cannot be set"
}
