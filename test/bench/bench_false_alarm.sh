#!/bin/bash
# Troubles hosts without killing any, and counts the nodes that a leader declares dead and the containers that are
# replaced. Goal: none; fails otherwise. Each trouble lasts for about SECONDS_EACH (60); TROUBLES chooses among
#   load    20 busy processes for each core
#   loss    2 % of all packets are lost
#   stalls  one host after another, the leader's too, stands still for 3 s with its link, as a paused virtual machine does
#   cuts    the same with the link alone
#   all     load, loss and stalls at once
set -u
cd "$(dirname "$0")/../.." || exit 1
PATH=$PWD/test/cluster:$PATH
. test/cluster/lib/ask.sh
export SKEP_LAB_DIR=${SKEP_LAB_DIR:-/run/skep-bench}
seconds=${SECONDS_EACH:-60} hosts=(m1 m2 m3 w1 w2) burners=() rc=0
calm() {
    [ ${#burners[@]} = 0 ] || kill "${burners[@]}"
    burners=()
    lab heal
}
trap 'calm; lab down' EXIT
lab up -m 3 -w 2 || exit 1

# Each burner has a session of its own, as the lab's daemons have: the kernel may share processors out by sessions.
burn() {
    local i
    for ((i = 0; i < 20 * $(nproc); i++)); do
        setsid timeout $((4 * seconds)) sh -c 'while :; do :; done' &
        burners+=($!)
    done
}
# in_turn COMMAND: on one host after another, until the time is up.
in_turn() {
    local end=$((SECONDS + seconds)) i
    for ((i = 0; SECONDS < end; i++)); do
        "$1" "${hosts[i % 5]}"
        sleep "1.$((RANDOM % 10))" # at any moment between two heartbeats
    done
}
cut_link() { lab stall "$1" 3000 && sleep 3; }
stand_still() { lab pause "$1" && cut_link "$1" && lab resume "$1"; }
logged() { for h in m1 m2 m3; do lab logs $h managerd; done | grep -c " $1 "; }

create steady 10 >/dev/null || exit 1
for ((i = 0; i < 600; i++)); do engines_run steady 10 && break || sleep 0.2; done
for trouble in ${TROUBLES:-load loss stalls cuts all}; do
    before=$(containers "${hosts[@]}") down=$(logged node.down) missed=$(logged node.disconnected) leaders=$(logged leader.start)
    case $trouble in
    load) burn && sleep "$seconds" ;;
    loss) lab lose 2 && sleep "$seconds" ;;
    stalls) in_turn stand_still ;;
    cuts) in_turn cut_link ;;
    all) lab lose 2 && burn && in_turn stand_still ;;
    *) false ;;
    esac || { echo "false_alarm: no trouble $trouble" >&2 && exit 1; }
    calm
    sleep 6
    down=$(($(logged node.down) - down)) replaced=$(comm -23 <(echo "$before") <(containers "${hosts[@]}") | wc -l)
    printf '%-7s nodes declared dead: %d; containers replaced: %d of %d (nodes missed for a moment: %d; new leaders: %d)\n' \
        "$trouble" $down "$replaced" "$(wc -l <<<"$before")" $(($(logged node.disconnected) - missed)) $(($(logged leader.start) - leaders))
    [ $down = 0 ] && [ "$replaced" = 0 ] || rc=1
done
exit $rc
