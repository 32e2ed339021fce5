#!/bin/bash
# `service rebalance` plans, makes and reports moves to a node that has returned.
# lab: -m 1 -w 1
# seconds: 30
. "$(dirname "$0")/lib/test.sh"

spread() {
    ctl service ps --filter desired-state=running --format '{{.Node}}' "$@" | sort | uniq -c | awk '{ printf "%s=%s ", $2, $1 }'
}
create() { ctl service create -q --stop-grace-period 0s --update-monitor 100ms "$@" busybox sleep 600; }

ctl node update --availability pause w1 >/dev/null
check "two replicas start" create --name rb_web --replicas 2 --rebalance manual
check "a single replica starts" create --name rb_one --update-order start-first
check "another one starts" create --name rb_two --update-order start-first
ctl node update --availability active w1 >/dev/null

says "a dry run names the move" "would move rb_web.2 from m1 to w1" ctl service rebalance --dry-run rb_web
same "its JSON counts the move" 1 \
    "$(ctl service rebalance --dry-run --format json rb_web | jq '.Services[0].RebalanceStatus.MovedCount')"
refuses "a wrong name is refused" "rb_none" ctl service rebalance rb_web rb_none
refuses "a cancellation has no plan" "conflicts with --dry-run" ctl service rebalance --cancel --dry-run
same "these have moved nothing" "m1=2 " "$(spread rb_web)"

says "the command waits and names the move" "moved rb_web.2 from m1 to w1" ctl service rebalance rb_web
same "the replicas are spread" "m1=1 w1=1 " "$(spread rb_web)"
says "a named single replica stays" "nothing to move: no other node would be better" ctl service rebalance rb_one
says "without names the crowded node is relieved" "to even out the nodes" ctl service rebalance
same "the single replicas are spread" "m1=1 w1=1 " "$(spread rb_one rb_two)"
same "a script gets the outcome" "converged" \
    "$(ctl service rebalance --progress=json rb_web 2>/dev/null | jq -rs 'last | .Outcome')"
says "there is nothing to cancel" "no rebalancing is under way" ctl service rebalance --cancel rb_web

check "the service becomes automatic" ctl service update -d --rebalance auto rb_web
same "the setting is stored" auto "$(ctl service inspect --format '{{.Spec.Rebalance}}' rb_web)"
refuses "another mode is refused" "auto" ctl service update --rebalance always rb_web

ctl service rm rb_web rb_one rb_two >/dev/null
eventually 60 "nothing is left" is_clean
finish
