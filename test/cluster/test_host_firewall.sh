#!/bin/bash
# The advice for a forward chain that drops, and for an engine that has lost its firewall rules, works when it is followed.
# lab: -m 1 -w 0
# seconds: 90
# shellcheck disable=SC2317 # the conditions are called by name
. "$(dirname "$0")/lib/test.sh"

reaches() { lab exec client curl -sS -m 2 "http://10.77.0.11:$1/"; }
both_work() { reaches 8080 && reaches 8081; }
checked() { ctl network check 2>&1; }
is_clean() { [ "$(checked | tee /dev/stderr)" = "1 node checked: no differences" ]; }
follow_advice() { lab exec m1 sh -ec "$(checked | grep -o 'for r in .*; done')"; }
forward() {
    lab exec m1 nft "table inet host; delete table inet host
        table inet host { chain forward { type filter hook forward priority filter; policy drop; $1 }; }"
}
why_says() { ctl why "$1" | tee /dev/stderr | grep "$2"; }

check "a port of the routing mesh" web mesh 1 --publish 8080:80 || finish
check "a port in host mode" web host 1 --publish published=8081,target=80,mode=host || finish
eventually 20 "both work" both_work
eventually 20 "the check finds nothing" is_clean

check "a chain that forwards nothing" forward ""
refuses "the check fails" "nftables drops" ctl network check
eventually 40 "why names the fault for the mesh" why_says mesh "[Nn]ftables"
check "and for the host's port" why_says host "node m1 is impaired"
check "follow the advice" follow_advice
check "both ports work" both_work
check "the check finds nothing" is_clean

check "a chain that forwards only for overlay networks" forward 'iifname "sk*" accept; oifname "sk*" accept; drop;'
refuses "the host's port is closed" "timed out|timeout" reaches 8081
says "the check warns, and succeeds" "Warning: m1: ports in host mode" checked
check "follow the advice" follow_advice
check "both ports work" both_work

check "all rules are flushed" lab exec m1 nft flush ruleset
eventually 20 "the check succeeds" ctl network check
says "but it warns" "Warning: m1: the engine's firewall rules: missing.*systemctl restart docker" checked
check "a new task" ctl service update -d --force host
eventually 40 "why says what to do about its failure" why_says host "systemctl restart docker"
eventually 20 "and about the failed update" why_says host "update-failed"
check "the engine restarts" eval "lab stop m1 dockerd && lab start m1 dockerd"
check "the update is repeated" ctl service update -d --force host
eventually 90 "both ports work" both_work
eventually 20 "the check finds nothing" is_clean
finish
