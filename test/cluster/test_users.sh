#!/bin/bash
# Certificates for Docker's API over TCP: who has one, and what is left of it when it is taken back.
# lab: -m 3 -w 2
# seconds: 30
. "$(dirname "$0")/lib/test.sh"
folders=$(lab exec m1 mktemp -d)
as() { lab exec m1 env DOCKER_HOST="tcp://$1:2376" DOCKER_TLS_VERIFY=1 DOCKER_CERT_PATH="$folders/$2" docker "${@:3}"; }

check "Docker's API on m1" start_api m1
check "and on m2" start_api m2
check "a user" lab exec m2 ctl user create -o "$folders/ann" ann
check "another one" lab exec m1 ctl user create -o "$folders/bob" --read-only bob
says "they are listed" "^bob +read " ctl user ls
says "with a certificate of m2's, m1 answers" "w1 +Ready" as m1 ann node ls
as m2 ann events >/dev/null 2>&1 &
session=$!
eventually 10 "a session is open on m2" lab exec m2 sh -c 'ss -Htn state established sport = 2376 | grep -q .'

check "the certificate is taken back" ctl user rm ann
over() { ! kill -0 $session 2>/dev/null; }
eventually 5 "the session is over" over
is_refused() { as "$1" ann node ls 2>&1 | grep -q "revoked certificate"; }
eventually 5 "m1 refuses the certificate" is_refused m1
eventually 5 "and so does m2" is_refused m2
says "the other user's is good" "w1 +Ready" as m2 bob node ls
refuses "nobody is removed twice" "no such user: ann" ctl user rm ann
lab exec m2 sh -c 'kill $(pgrep -f "^ctl api --listen"); rm -f /run/skep/docker*.sock'
check "m2's managerd stops" lab stop m2 managerd
check "and starts again" lab start m2 managerd
check "the cluster settles" lab settle
check "the API starts there" start_api m2
check "which serves the other user" as m2 bob node ls
check "and still refuses that certificate" is_refused m2
check "the same name gets a new certificate" lab exec m1 ctl user create -o "$folders/new" ann
says "which is good" "w1 +Ready" as m2 new node ls

check "they go" ctl user rm ann bob
check "and the folders" lab exec m1 rm -r "$folders"
for host in m1 m2; do lab exec $host sh -c 'kill $(pgrep -f "^ctl api --listen"); rm -f /run/skep/docker*.sock'; done
finish
