#!/bin/bash
# A receiver hears of a warning that becomes critical and of a lost majority, but not of a manager that was away.
# lab: -m 3 -w 0
# seconds: 150
. "$(dirname "$0")/lib/test.sh"

messages() { lab exec client cat /run/inbox/json; }
got() { messages && [ "$(messages | grep -cE -- "$2")" -eq "$1" ]; }
all_follow() { [ "$(followers | wc -l)" -eq 2 ]; }
cut_off() { for other in "${@:2}"; do [ "$other" = "$1" ] || lab partition "$1" "$other"; done; }
# away HOST: cuts it off for longer than --after, so that its message waits for the network.
away() {
    cut_off "$1" client m1 m2 m3
    eventually 30 "$1 has no leader" has_no_quorum "$1"
    sleep 6
    lab heal
    eventually 60 "$1 is back" all_follow
}

lab exec client sh -c "mkdir /run/inbox
    setsid /usr/bin/python3 $here/notify/server.py /run/inbox >/dev/null 2>&1 </dev/null &"
eventually 30 "the receiver listens" listens_on client 8080
check "a webhook" ctl notify add --after 2s http://10.77.0.200:8080/json/hush
create web 2 --constraint node.hostname==m1 --replicas-max-per-node 1 >/dev/null
eventually 90 "a warning is sent" got 1 '"warning"[^}]*"web"[^}]*1 of 2'

away "$(followers | head -1)"
away "$(leader)"
host=$(followers | head -1)
lab pause "$host" managerd
sleep 6
lab resume "$host" managerd
check "the service loses its host" ctl node update --availability drain m1
eventually 90 "the next leader says that it is critical" got 1 '"critical"[^}]*"web"[^}]*0 of 2'
sleep 15
check "no absence was sent as a missing leader" got 0 no-leader

host=$(followers | head -1)
cut_off "$host" m1 m2 m3
eventually 60 "a manager that stays cut off says what it knows" got 1 "or a manager is cut off[^}]*that $host knows of"
lab heal
eventually 60 "and its end" got 1 'end of no-leader'
check "the critical problem was sent once" got 1 '"critical"[^}]*"web"'
for host in m1 m2; do lab kill $host managerd; done
eventually 60 "a lost majority is sent" got 2 'no-leader[^}]*"EndedAt":""'
finish
