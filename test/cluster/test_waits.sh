#!/bin/bash
# At a terminal, a silent command says what it waits for: a service, an engine or the managers. A script gets none of that.
# lab: -m 1 -w 0
# seconds: 75
. "$(dirname "$0")/lib/test.sh"

write_project() {
    lab exec m1 sh -c 'mkdir -p /run/waits && cat >/run/waits/compose.yaml' <<'YAML'
services:
  db:
    image: busybox
    command: [sleep, "3600"]
    stop_grace_period: 1h
    healthcheck: {test: [CMD, test, -e, /ready], interval: 1s, start_period: 1h}
YAML
}
# begin NAME COMMAND: runs the command in the background at a terminal, whose text goes to the file NAME.
begin() { lab exec m1 env -C /run/waits setsid -f script -qefc "$2; echo ended" "$1" </dev/null &>/dev/null; }
shown() { lab exec m1 cat "/run/waits/$1"; }
shows() { shown "$1" | grep -q -- "$2"; }

check "a project whose health check does not pass" write_project
check "is started" begin up 'ctl compose up -d --wait --pull never'
eventually 40 "up names the service and the check" shows up '^Waiting for db: its health check has yet to pass'
check "the check passes" ctl exec waits_db.1 touch /ready
eventually 30 "up ends" shows up 'ended.$'
check "events are followed" begin events 'ctl events'
check "and logs" begin logs 'ctl service logs -f waits_db'
check "a quiet command runs in the container" begin quiet 'ctl exec -it waits_db.1 sleep 18'
check "the service is stopped, which it ignores" begin stop 'ctl compose stop'
eventually 40 "stop names the service and its host" shows stop '^Waiting for waits_db to stop on m1'
eventually 30 "the quiet command ends" shows quiet 'ended.$'
for stream in quiet events logs; do
    says_not "the stream '$stream' has no such line" Waiting shown $stream
done

check "the engine hangs" lab pause m1 dockerd
check "a script calls it" begin script 'ctl top waits_db.1 2>&1 | cat'
check "and then a person" begin top 'ctl top waits_db.1'
eventually 40 "who is told its host" shows top '^Waiting for an answer from the engine on m1'
says_not "the script is not" Waiting shown script
check "the engine goes on" lab resume m1 dockerd

check "the manager stops" lab stop m1 managerd
for stream in events logs; do
    eventually 60 "the stream '$stream' says so" shows $stream '^Waiting for the managers'
done
check "the manager starts" lab start m1 managerd
finish
