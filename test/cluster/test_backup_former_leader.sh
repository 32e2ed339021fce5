#!/bin/bash
# A leader that loses its majority ends the restic of its step, even if that does not respond, and the run goes on later.
# lab: own
# failover: yes
# seconds: 180
. "$(dirname "$0")/lib/test.sh"
outside=$(mktemp -d -p /tmp)
trap 'lab down; rm -rf "$outside"' EXIT

# shellcheck disable=SC2016
freeze_upload() {
    lab exec m1 timeout 60 sh -c 'until pid=$(pgrep --ns $$ --nslist net -f "^/[^ ]*restic .* backup "); do sleep 0.02; done
                                  kill -STOP $pid && echo $pid'
}
has_backup() { ctl backup ls -q | grep .; }

check "a lab" lab up -m 2 -w 0 || finish
check "a follower passes configure on" lab exec m2 ctl backup configure --repository "$outside/r" --schedule @yearly
check "a backup starts" ctl backup run -d
pid=$(freeze_upload)
check "the leader's restic hangs" lab exec m1 test -e "/proc/${pid:-none}" || finish
refuses "the repository stays during a run" 'a run is using' ctl backup configure --remove
lab partition m1 m2
eventually 10 "the former leader has ended it" lab exec m1 test ! -e "/proc/$pid"
lab heal
eventually 30 "the next leader completes the backup" has_backup
finish
