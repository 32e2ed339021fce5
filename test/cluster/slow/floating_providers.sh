#!/bin/bash
# Visitors follow an address that a slow provider routes, also if every host has it configured, and `cluster update` tells the result.
# lab: -m 2 -w 1 --acme
# seconds: 460
# shellcheck disable=SC2317,SC2016 # the conditions are called by name, and the hosts expand their commands
. "$(dirname "$0")/../lib/test.sh"
. "$here/lib/https.sh"
V4=203.0.113.10 V6=2001:db8:f::1 TOKEN=/etc/skep/floating-hooks/hetzner.token

at_terminal() { lab exec "$1" script -qec "ctl cluster update ${*:2}" /dev/null </dev/null; }
is_held_by() { ctl info --format '{{range .Swarm.Cluster.FloatingAddresses}}{{.Node}} {{.State}} {{end}}' | grep -Ex "($1 held )+"; }
cloud_has() { lab cloud | tee /dev/stderr | grep -qE "$1"; }
serves() { answers 200 -m 5 "http://$V4:8080/" && all_serve "$*" -m 5 https://site.test/; }
# The load has four connections at a time.
few_failed() { load_end stream | tee /dev/stderr | grep -E "^requests [0-9]{3,} failed [0-$1] "; }
make_it() { ctl node update --availability "$@"; }
shut_down() { lab exec "$1" sh -c 'agent=$(pgrep -ox agentd) && kill -USR1 "$agent" && while pgrep -x agentd; do sleep 0.5; done' && lab kill "$1"; }

check "the stand-in starts" lab cloud up || finish
lab acme dns site.test $V4
check "a service on m1" web web 1 --constraint node.hostname==m1 --publish 8080:80
says "without a hook, the address does not answer" "8080 does not answer this machine" at_terminal m1 --floating-address $V4
lab exec m1 rm $TOKEN
lab exec m2 sed -i 1s/lab/wrong/ $TOKEN
says "a missing token is told" "Warning: .*$TOKEN" at_terminal m1 --floating-hook hetzner
same "a script hears nothing new" "Cluster updated." "$(ctl cluster update --floating-hook hetzner 2>&1)"
eventually 30 "a follower's wrong token is known" fails_with "cannot move the floating address.*401" ctl status
check "the tokens are put right" lab cloud up
eventually 40 "the address arrives" is_held_by w1
says "and answers" "held by w1. Port 8080 accepts a connection from this machine" at_terminal m1 --floating-hook hetzner
check "a route" ctl service update -q --no-resolve-image --https-add site.test:80 web
eventually 60 "is served" serves $V4 || finish
check "m1 comes last" make_it pause m1

check "the provider refuses" lab cloud unpaid=1
refuses "a drain fails with the cause" "unpaid bill" make_it drain --wait w1
says "what-if knows where the visitors go" "$V4, so its visitors would FAIL" sh -c 'lab ctl node what-if w1 || true'
check "the host is switched off all the same" shut_down w1
eventually 60 "the service is not said to work" fails_with "has a problem" ctl why web
check "it boots" sh -c 'lab start w1 && lab cloud up && lab settle'
check "and is active" make_it active w1
eventually 30 "it serves the visitors again" serves $V4
check "whom the provider still sends there" cloud_has '"srv-w1", null'
check "the provider works again" lab cloud unpaid=0 seconds=10
eventually 60 "the move ends" is_held_by m2
says "a drain waits" "Node m2 is empty" make_it drain --wait m2
check "for the switch" cloud_has '"srv-w1", null'
check "m2 is active" make_it active m2

check "a switch takes 65 s" lab cloud seconds=65
load_start stream client $V4:8080
check "the holder shuts down" shut_down w1
check "only after the switch" cloud_has '"srv-m2", null'
check "only connections that were open at the switch have failed" few_failed 4
check "m2 serves" serves $V4
check "w1 boots" sh -c 'lab start w1 && lab cloud up && lab settle'
eventually 30 "and could take the address" all_serve w1 -m 5 https://site.test/
lab settle

load_start stream client $V4:8080
check "m2 is drained" make_it drain m2
eventually 20 "the switch to w1 begins" cloud_has '"running": 1'
check "the next one is quicker" lab cloud seconds=5
check "w1 is drained meanwhile" make_it drain w1
eventually 90 "the address arrives at m1" is_held_by m1
check "also for the provider" cloud_has '"srv-m1", null., "running": 0'
check "only connections that were open at the two switches have failed" few_failed 8

check "the owner adds both addresses on every host" on_each 'm1 m2 w1' \
    sh -c "ip addr replace $V4/32 dev eth0 && ip addr add $V6/64 dev eth0 nodad preferred_lft 0"
says "a host does not test its own copy" "$V6 is held by m1. This machine has the address itself" at_terminal m2 --floating-address $V6
check "both are served" serves $V4 "[$V6]"
check "the provider is DigitalOcean" ctl cluster update --floating-hook digitalocean
check "the service may leave m1" sh -c 'lab ctl node update --availability active w1 &&
    lab ctl service update -q --no-resolve-image --constraint-rm node.hostname==m1 web'
check "m1 is drained" make_it drain m1
eventually 60 "both move" is_held_by w1
check "also for the provider" cloud_has '"srv-w1", "srv-w1"'
eventually 30 "and are served" serves $V4 "[$V6]"
says_not "without a problem" 'floating-' sh -c 'lab ctl status --format json | jq -e .Problems'
check "the addresses are given up" ctl cluster update --floating-address ''
eventually 20 "the agents have followed" lacks skep-floating on_each 'm1 m2 w1' nft list tables
same "and the owner's addresses are all there" 6 "$(on_each 'm1 m2 w1' ip -o addr | grep -cE " ($V4|$V6)/")"
finish
