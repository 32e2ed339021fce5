#!/bin/bash
# `ctl service ls` over a context, beside the same command on the manager and `ssh HOST true`. They take turns, and the
# result is the median of ROUNDS (21) rounds. Goal: the context costs at most one login more than the manager.
set -u
cd "$(dirname "$0")/../.." || exit 1

if [ "${1:-}" = --time ]; then
    begin=${EPOCHREALTIME/./}
    "${@:2}" >/dev/null || exit 1
    echo $((${EPOCHREALTIME/./} - begin))
    exit
fi

export SKEP_LAB_DIR=${SKEP_LAB_DIR:-/run/skep-bench} PATH=$PWD/test/cluster:$PATH
. test/cluster/lib/ssh.sh
trap 'lab down' EXIT
lab up -m 1 -w 0 && ssh_serve m1 || exit 1
rounds=${ROUNDS:-21}
on() { lab exec "$1" env -u SKEP_HOST -u SKEP_IDENTITY XDG_CONFIG_HOME=/run/config "${@:2}"; }
# measure NAME HOST COMMAND...
measure() { on "$2" "$PWD/test/bench/bench_context.sh" --time "${@:3}" >>"$SKEP_LAB_DIR/$1.us" || exit 1; }
median() { sort -n "$SKEP_LAB_DIR/$1.us" | sed -n "$(((rounds + 1) / 2))p"; }

on client ctl context create bench m1 >/dev/null || exit 1
on m1 ctl service create -d --no-resolve-image --replicas 0 --name web busybox >/dev/null || exit 1
for ((round = 0; round < rounds; round++)); do
    measure manager m1 ctl service ls
    measure login client ssh m1 true
    measure context client ctl --context bench service ls
done
awk -v manager="$(median manager)" -v login="$(median login)" -v context="$(median context)" 'BEGIN {
    printf "service ls: %.0f ms on the manager, %.0f ms over a context; ssh true: %.0f ms\n", manager / 1e3, context / 1e3, login / 1e3
    printf "the context costs %.2f logins more (goal: at most 1)\n", (context - manager) / login }'
