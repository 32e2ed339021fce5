#!/bin/bash
# A cluster works behind the manual's firewall, which drops everything else, and `network check` names each port that is missing.
# lab: -m 1 -w 1 --acme
# seconds: 120
# shellcheck disable=SC2317 # the conditions are called by name
. "$(dirname "$0")/lib/test.sh"
. "$here/lib/https.sh"
. "$here/lib/sharing.sh"
declare -A address=([m1]=10.77.0.11 [w1]=10.77.0.101)

# documented [PORT...]: the manual's table for the lab's nodes, without these ports.
documented() {
    local port without=
    for port; do without+="/dport/s/ $port(,| )/ /;"; done
    sed -n '/^table inet host {$/,/^}$/p' "$here/../../docs/reference/networking.md" |
        sed -E "s|192.0.2.0/24|${address[m1]}, ${address[w1]}|; s/51820-51999/$(seq -s ', ' 51820 51999)/; $without"
}
# load HOST: replaces its table by the one on stdin.
load() { { echo 'table inet host; delete table inet host' && cat; } | lab exec "$1" nft -f -; }
# Empties connection tracking, as a boot does. The message is ctnetlink's IPCTNL_MSG_CT_DELETE.
# shellcheck disable=SC2016 # Perl expands it
forget_connections() {
    lab exec "$1" perl -e 'socket(S, 16, 3, 12) && send(S, pack("LSSx12", 20, 0x102, 5), 0) or die $!;
        recv(S, $answer, 99, 0); exit(unpack("x16 l", $answer) != 0)'
}
# protect [PORT...]: both nodes get the table without these ports, and know no connection.
protect() {
    local host
    for host in m1 w1; do documented "$@" | load $host || return; done
    forget_connections m1 && forget_connections w1 && lab settle
}
is_clean() { [ "$(ctl network check 2>&1 | tee /dev/stderr)" = "2 nodes checked: no differences" ]; }
mesh_works() { request -f -m 5 "http://${address[m1]}:8080/" && request -f -m 5 "http://${address[w1]}:8080/"; }
# closed_ports: each port that the check names, with its host, and then the check's exit status.
closed_ports() {
    local said status
    said=$(ctl network check 2>&1)
    status=$?
    sed -nE 's/^(Warning: )?([a-z0-9]+).* ([0-9]+\/udp) of this node.*/\3 \2/p; s/.* ([0-9]+\/tcp) of ([a-z0-9]+) .*/\1 \2/p' <<<"$said"
    echo "exit $status"
}
# finds PORT/PROTOCOL HOST [LAST-RULE]: the cluster still works, so the check warns and succeeds.
# Only without VXLAN's port does it fail, because the overlay networks then carry nothing.
finds() {
    local status=0
    [ "$1" != 4789/udp ] || status=1
    { documented "${1%/*}" && echo "${3:+add rule inet host input $3}"; } | load "$2"
    same "the check names $1 of $2${3:+ behind a $3}, and nothing else" "$1 $2 exit $status" "$(closed_ports | xargs)"
    documented | load "$2"
}
has_note() { in_task keeper "$1" grep -x kept /notes/note; }

encrypted=false
if lab exec m1 ip link add x type wireguard 2>/dev/null; then
    encrypted=true
    lab exec m1 ip link delete x
    check "every network is encrypted" ctl cluster update --encrypt-networks || finish
fi
check "the manual's table loads on every node" protect || finish

lab acme dns web.test m1 w1
check "a network" ctl network create back
check "a service on w1, with a published port and a route" web web 1 --constraint node.hostname==w1 --network back \
    --publish 8080:80 --https web.test:80 || finish
eventually 60 "both nodes serve its port" mesh_works
eventually 90 "both nodes serve its route" all_serve "m1 w1" https://web.test/
check "an image on m1" make_image m1 app:1 one
check "it is pushed" lab exec m1 ctl image push app:1
check "a service with that image and a volume" run keeper app:1 m1 --network back --mount type=volume,src=notes,dst=/notes
eventually 60 "it runs on m1" shows keeper m1 one
eventually 30 "it reaches the task on w1 by name" in_task keeper m1 timeout 5 wget -qO- http://web/
check "it writes to the volume" in_task keeper m1 sh -c 'echo kept >/notes/note'
check "it may run anywhere" ctl service update -d --constraint-rm node.hostname==m1 keeper
check "the volume moves" ctl volume move notes w1
eventually 60 "w1 has the volume's data" has_note w1
check "and the image" shows keeper w1 one
eventually 30 "the check finds nothing" is_clean

finds 2377/tcp m1
finds 2378/tcp m1
finds 4782/tcp w1
finds 4782/tcp m1 reject
finds 80/tcp w1
finds 443/tcp m1
if $encrypted; then
    # The ingress network has the first three ports, of which one waits for the next change of keys.
    finds 51820/udp w1
    finds 51821/udp m1
    finds 51822/udp m1
    check "a table without the tunnels' third ports" protect 51822 51825
    eventually 60 "the node without tasks still serves the port" mesh_works
    check "the whole table" protect
else
    finds 4789/udp w1
fi
eventually 30 "the check finds nothing again" is_clean
finish
