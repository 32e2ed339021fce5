#!/bin/bash
# Floating addresses of both families follow a drain, a shutdown, a power cut and a partition, and stay without a leader.
# lab: own
# seconds: 120
# failover: yes
# gate: the floating address
# shellcheck disable=SC2317,SC2016 # the conditions are called by name, and the hosts expand their commands
. "$(dirname "$0")/lib/test.sh"
. "$here/lib/https.sh"
files=$(mktemp -d -p /tmp)
trap 'rm -rf "$files"; lab down' EXIT
V4=10.77.0.50 V6=fd77::50 HOOK=/etc/skep/floating-hooks/cloud

set_floating() { ctl cluster update "$@"; }
states() { lab exec m3 ctl info --format '{{range .Swarm.Cluster.FloatingAddresses}}{{.Node}} {{.State}} {{end}}'; }
is_held_by() { states | tee /dev/stderr | grep -qx "$1 held $1 held "; }
is_held() { is_held_by "$(states | cut -d ' ' -f 1)"; }
has_both() { [ "$(lab exec "$1" ip -o addr show dev eth0 | grep -cE " ($V4/32|$V6/128) ")" -eq 2 ]; }
has_none() { lacks " ($V4|$V6)/" lab exec "$1" ip -o addr; }
port_answers() { lab exec client curl -fsS -m "$1" --noproxy '*' "http://$V4:8080/"; }
serves() { port_answers 5 && all_serve "$V4 [$V6]" -m 5 https://site.test/; }
mac_of() { lab exec "$1" ip -o link show eth0 | sed 's|.*link/ether \([^ ]*\).*|\1|'; }
client_goes_to() { [ "$(lab exec client ip neigh | grep -cE "^($V4|$V6) .* $(mac_of "$1") ")" -eq 2 ]; }

# planned_move WHAT FROM TO COMMAND...: new connections keep coming, and two that are open send their requests afterwards.
planned_move() {
    local open
    rm -f "$files/open"
    load_start stream client "$V4:8080"
    lab exec client bash -c 'exec 3<>"/dev/tcp/$1/8080" 4<>"/dev/tcp/$2/80" && touch "$0/open" || exit
        for _ in {1..300}; do [ "$(ip neigh | grep -cE "^($1|$2) .* $3 ")" -lt 2 ] || break; sleep 0.1; done
        for fd in 3 4; do printf "GET / HTTP/1.0\r\nHost: site.test\r\n\r\n" >&$fd && head -n 1 <&$fd; done' \
        "$files" "$V4" "$V6" "$(mac_of "$3")" >"$files/answers" 2>&1 &
    open=$!
    await_success test -e "$files/open"
    check "$1 of $2" "${@:4}"
    eventually 20 "moves both addresses to $3" is_held_by "$3"
    wait $open
    same "the open connections get their answers" "200 308" "$(cut -d ' ' -f 2 "$files/answers" | sed 's/301/308/' | xargs)"
    check "$3 serves" serves
    check "no new connection has failed" load_end stream
}

# The host goes as soon as its agent has ended, as under systemd.
shut_down() {
    lab exec "$1" sh -c 'agent=$(pgrep -ox agentd) && kill -USR1 "$agent" && while pgrep -x agentd; do sleep 0.1; done' && lab kill "$1"
}
only_answer_is() { lab exec client busybox arping -b -c 2 -I eth0 "$V4" | grep -o '\[.*\]' | sort -u | tee /dev/stderr | xargs | grep -Fx "[$(mac_of "$1")]"; }
# A host can take the addresses only after it has reported on them, on its network and on its proxy. Until then m3 would get them.
other_is_next() { [ "$(ctl node what-if "$holder" | tee /dev/stderr | grep -cE "($V4|$V6) would move to $other")" -eq 2 ]; }
boot() { lab start "$1" && lab settle; }
swap() { read -r holder other <<<"$other $holder"; }

# The lab is patient at first, so that a slow restart of an agent does not count as the loss of its host.
check "three managers and a certificate authority" env LAB_PATIENT=1 lab up -m 3 -w 0 --acme || finish
lab acme dns site.test "$V4" "$V6"
check "a service on m3" web web 1 --constraint node.hostname==m3 --publish 8080:80
check "which is paused, and so comes last" ctl node update --availability pause m3
says "what-if says that a host's visitors would fail" "address of m1 itself would fail" ctl node what-if m1

refuses "a host's address is refused" "address of node m2" set_floating --floating-address 10.77.0.12
refuses "and a subnet" "without a prefix" set_floating --floating-address 10.77.0.0/24
check "an address of m2 that the cluster does not know yet" set_floating --floating-address fd77::12
eventually 20 "is a problem" fails_with "node m2 has it as its own" ctl status --details
says_not "and no other host takes it" "fd77::12/" on_each 'm1 m3' ip -o addr
refuses "a subnet's last address is refused" "the last address" set_floating --floating-address 10.77.0.255
check "the client's address, with its prefix" set_floating --floating-address 10.77.0.200/24
eventually 20 "is a problem too" fails_with "another machine .$(mac_of client). uses it" ctl status --details
says_not "and no host takes it" "10.77.0.200/" on_each 'm1 m2 m3' ip -o addr
check "it is removed" set_floating --floating-address ''
check "an IPv4 address" set_floating --floating-address "$V4"
check "and then an IPv6 address" set_floating --floating-address "$V6"
eventually 20 "one host holds both" is_held || finish
holder=$(states | cut -d ' ' -f 1)
other=$([ "$holder" = m1 ] && echo m2 || echo m1)
check "m3 takes tasks" ctl node update --availability active m3
check "a route whose name has only these addresses" ctl service update -q --no-resolve-image --https-add site.test:80 web
eventually 60 "gets its certificate, and they serve it and the published port" serves || finish
check "m3 is paused again" ctl node update --availability pause m3
eventually 20 "status names the holder" sh -c "lab ctl status | grep '$V4 is held by $holder'"
eventually 20 "what-if names the next one" other_is_next
says_not "the holder's own traffic does not come from them" "src ($V4|$V6)" \
    lab exec "$holder" sh -c 'ip route get 10.77.0.200 && ip route get 198.51.100.7 && ip route get fd77::51'

check "something removes both" lab exec "$holder" sh -c "ip addr del $V4/32 dev eth0 && ip addr del $V6/128 dev eth0"
eventually 5 "and the agent puts them back" has_both "$holder"
check "the agent stops" lab stop "$holder" agentd
check "and they stay" has_both "$holder"
check "it starts" lab start "$holder" agentd
lab settle
check "and they have not moved" is_held_by "$holder"
check "the cluster gets the default timeouts" ctl cluster update --fast-failover=true --dispatcher-heartbeat 5s

planned_move "a drain" "$holder" "$other" ctl node update --availability drain "$holder"
check "only $other answers ARP" only_answer_is "$other"
check "the drained host is active again" ctl node update --availability active "$holder"
swap
check "and they do not move back" is_held_by "$holder"
planned_move "a shutdown" "$holder" "$other" shut_down "$holder"
swap
check "that host boots" boot "$other"
check "without the addresses" has_none "$other"
eventually 20 "and could take them" other_is_next

check "$holder loses power" lab kill "$holder"
eventually 20 "the address answers again; 8 s is the aim" port_answers 0.3
eventually 20 "from $other" is_held_by "$other"
swap
eventually 20 "with all that it serves" serves
check "that host boots" boot "$other"
eventually 20 "and could take the addresses" other_is_next

for host in "$other" m3; do lab partition "$holder" "$host"; done
eventually 30 "a holder that only visitors can reach is replaced" is_held_by "$other"
swap
check "it still has the addresses" has_both "$other"
eventually 10 "but visitors go to $holder" client_goes_to "$holder"
eventually 30 "and its lease ends" lacks expires lab exec "$other" nft list set arp skep-floating-lease lease
lab heal
eventually 30 "it lets go when it returns" has_none "$other"
eventually 10 "and $holder serves" serves

cat >"$files/hook" <<HOOK
#!/bin/sh
[ ! -e $files/broken ] || { echo "the provider says no" && exit 3; }
mkdir $files/running || echo overlap >>$files/calls
sleep 0.2
echo "\$(hostname) \$*" >>$files/calls
rmdir $files/running
HOOK
has_called() { [ "$(grep -cE "^$1 ($V4|$V6) $holder 10.77.0.1[12]$" "$files/calls")" -ge 2 ]; }
check "a hook" set_floating --floating-hook cloud
eventually 20 "is missed on the managers" fails_with "cannot move the floating address" ctl status --details
eventually 20 "and fails for both addresses" fails_with "cannot send $V4 .*cannot send $V6" ctl status --details
touch "$files/broken"
for host in m1 m2 m3; do lab exec "$host" install -D "$files/hook" $HOOK; done
eventually 40 "its failure is a problem" fails_with "status 3: the provider says no" ctl status --details
rm "$files/broken"
first=$(leader)
eventually 40 "the leader calls it until it succeeds" has_called "$first"
check "the leader's managerd is killed" lab kill "$first" managerd
eventually 20 "another one leads" new_leader "$first"
second=$(leader)
eventually 20 "and calls it again" has_called "$second"
says_not "no two calls have overlapped" overlap cat "$files/calls"

check "that one is killed too" lab kill "$second" managerd
check "something removes an address" lab exec "$holder" ip addr del "$V4/32" dev eth0
eventually 5 "the holder keeps both without a leader" has_both "$holder"
eventually 10 "and serves" serves
for host in "$first" "$second"; do lab start "$host" managerd; done
lab settle
check "the addresses are removed" set_floating --floating-address ''
for host in m1 m2 m3; do eventually 10 "from $host" has_none "$host"; done
eventually 10 "and so are their rules" lacks skep-floating on_each 'm1 m2 m3' nft list tables
finish
