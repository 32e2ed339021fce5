#!/bin/bash
# Receivers get a lost host once and its return once, across a change of leaders and their own outage.
# lab: own
# seconds: 90
# gate: notifications
. "$(dirname "$0")/lib/test.sh"

inbox=/run/inbox
server=10.77.0.200
add() { ctl notify add --after 4s "$@"; }
messages() { lab exec client cat "$inbox/$1"; }
# got RECEIVER COUNT TEXT: so many messages have the text.
got() { messages "$1" && [ "$(messages "$1" | grep -cE -- "$3")" -eq "$2" ]; }
listed() { ctl notify ls --format '{{.Name}} {{.Open}} {{.Unsent}} {{.Error}}' | grep -E "$1"; }
all_stored() { listed '^json ([3-9]|..) 0' && listed '^mail ([3-9]|..) 0'; }
down='"node-down"[^}]*"w1"[^}]*"EndedAt":""'
back='"node-down"[^}]*"w1"[^}]*"EndedAt":"2'

check "a lab" lab up -m 3 -w 1 || finish
lab exec client sh -c "mkdir $inbox; touch $inbox/slack.down
    setsid /usr/bin/python3 $here/notify/server.py $inbox >/dev/null 2>&1 </dev/null &"
eventually 30 "the receiver listens" listens_on client 8080
for name in web db; do create $name 1 --constraint node.hostname==w1 >/dev/null; done
for name in web db; do eventually 60 "$name runs" tasks_run $name 1; done

says "a webhook from standard input" '^json$' lab exec m1 sh -c \
    "printf '\357\273\277http://$server:8080/json/hush \r\n' | ctl notify add --after 4s -"
check "a chat" add --type slack http://$server:8080/slack/hush
check "a mail server" add smtp://$server:2525 --from skep@lab.test --to ops@lab.test
check "a test passes" lab exec m2 ctl notify test json
check "and arrives" got json 1 'this is a test'
check "a heartbeat" add --type heartbeat http://$server:8080/beat/hush
check "a heartbeat that the monitor does not know" add --type heartbeat --name lost http://$server:8080/unknown
refuses "fails its test" 'does not know this address' ctl notify test lost
eventually 90 "and its real call" listed '^lost .*does not know'
check "it is removed again" ctl notify rm lost
refuses "a test fails" 'status 503' ctl notify test slack
check "a mail server with a password" add smtp://ops:hush@$server:2525 --name login --from skep@lab.test --to ops@lab.test
refuses "it needs TLS" 'offers no TLS' ctl notify test login
says_not "and gets no password" AUTH messages commands
check "it is removed" ctl notify rm login

check "a certificate for the mail server" lab exec client openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes \
    -subj /CN=mail -addext subjectAltName=IP:$server -keyout $inbox/key.pem -out $inbox/cert.pem
check "a mail server with STARTTLS" add smtp://ops%40lab.test:hush@$server:2587 --name tls --from skep@lab.test --to ops@lab.test
refuses "its certificate is checked" certificate ctl notify test tls
check "the same server without a password" add smtp://$server:2587 --name relay --from skep@lab.test --to ops@lab.test
check "needs no trusted certificate" ctl notify test relay
check "and gets the mail under TLS" got tls-mail 1 'this is a test'
check "the relay is removed" ctl notify rm relay
for host in m1 m2 m3; do messages cert.pem | lab exec $host sh -c 'cat >/etc/ssl/certs/ca-certificates.crt'; done
check "with a trusted certificate a test passes" ctl notify test tls
check "the password arrives once, under TLS" got tls-logins 1 ':ops@lab.test:hush$'
check "the mail arrives under TLS" got tls-mail 2 'this is a test'
check "the server with STARTTLS is removed" ctl notify rm tls

lab kill w1
eventually 60 "a lost host and its services are one message" got json 1 "$down"'.*"db".*"web"'
eventually 30 "and one mail" got mail 1 '^ops@lab.test .*critical: node w1 is down.*service db.*service web'
eventually 30 "the chat's outage is a problem" got json 1 'receiver-failing[^}]*slack'
eventually 30 "the heartbeat is called" messages beat
eventually 30 "the leader has stored what it sent" all_stored
first=$(leader)
lab kill "$first" managerd
lab exec client rm $inbox/slack.down
eventually 60 "the next leader sends what the chat has missed" got slack 1 'critical: node w1 is down'
check "the host's problem has not ended" got json 0 "$back"
lab start w1
eventually 60 "the host's return is sent" got json 1 "$back"
check "the election has repeated nothing" got json 1 "$down"

# A slow election may have told the other receivers of a missing leader already.
check "another webhook" add --name late http://$server:8080/late/hush
eventually 30 "which learns of the lost manager" got late 1 manager-unreachable
says_not "the list has no URL" hush ctl notify ls --format json
says_not "nor has a message" hush messages json
for host in m1 m2 m3; do says_not "nor the log of $host" hush lab logs $host managerd; done

lab kill "$(leader)" managerd
eventually 60 "the last manager reports the lost majority" got late 1 'no-leader[^}]*[12] of 3[^}]*"EndedAt":""'
finish
