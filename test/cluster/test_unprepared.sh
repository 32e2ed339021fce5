#!/bin/bash
# The status names a follower or a worker that lacks what timed work will need, and the advice ends the problem.
# lab: -m 2 -w 1
# seconds: 200
# shellcheck disable=SC2317 # the conditions are called by name
. "$(dirname "$0")/lib/test.sh"
. "$here/lib/backups.sh"
trap 'rm -rf "$outside"' EXIT

first=$(leader)
other=$(followers)
helper=/etc/skep/credential-helpers/docker-credential-lab
hook=/etc/skep/acme-hooks/lab
zone=/usr/share/zoneinfo/Europe/Berlin
unprepared() { problems | grep -E -- "^[a-z]+-unprepared $1"; }
# hide HOST FILE and show HOST FILE: the hosts share /usr, so a mount stands in for a missing package.
hide() { lab exec "$1" mount --bind /dev/null "$2"; }
show() { lab exec "$1" umount "$2"; }
install_on() {
    lab exec "$1" install -D /dev/stdin "$2" <<<$'#!/bin/sh\necho \'{"Username":"lab","Secret":"lab"}\''
}
# listen HOST: starts a receiver of messages, which only that host reaches.
listen() {
    lab exec "$1" sh -c "mkdir /run/inbox; setsid /usr/bin/python3 $here/notify/server.py /run/inbox >/dev/null 2>&1 </dev/null &"
    eventually 30 "a receiver listens on $1" listens_on "$1" 8080
}

for file in /usr/bin/uacme $zone; do check "$other has no $file" hide "$other" "$file"; done
for file in $helper $hook; do check "only the leader has $file" install_on "$first" "$file"; done
listen "$first"
check "the repository's folder" mkdir "$repository"
check "is not mounted on $other" lab exec "$other" mount -t tmpfs none "$repository"
check "w1 has no restic" hide w1 /usr/bin/restic

check "backups are accepted" lab exec "$first" ctl backup configure --schedule off "${access[@]}"
check "and a login" lab exec "$first" ctl registry login --helper lab --no-verify registry.test
check "and a receiver" ctl notify add --name chat http://127.0.0.1:8080/json/hush
check "and a hook" ctl cluster update --acme-dns-hook lab --acme-directory https://127.0.0.1:1/dir
check "and a route" create web 0 --https web.test:80
check "and a schedule" ctl service create -d --no-resolve-image --name job --schedule @yearly --time-zone Europe/Berlin busybox true

for lack in "make backups: $repository holds no repository" 'certificates: uacme is not installed' "$hook does not exist" \
    "login to registry.test: $helper does not exist" 'run job on its schedule'; do
    eventually 30 "$other: $lack" unprepared "$other .*$lack"
done
eventually 180 "$other: the receiver, after two minutes" unprepared "$other .*notify chat: the server accepts no connection"
eventually 30 "w1: restic" unprepared 'w1 .*install the package restic'
says_not "the leader lacks nothing" "unprepared $first" problems
says_not "the receiver's address stays secret" 'hush|8080' problems

check "the folder is mounted, but read-only" lab exec "$other" sh -c "umount $repository && mount -o bind,ro $repository $repository"
for file in /usr/bin/uacme $zone; do check "$other gets $file" show "$other" "$file"; done
for file in $helper $hook; do check "$other gets $file" install_on "$other" "$file"; done
listen "$other"
eventually 30 "only the folder is left" unprepared "$other [^:]*: $repository is read-only[^:]*$"
check "the folder becomes writable" show "$other" "$repository"
check "w1 gets restic" show w1 /usr/bin/restic
eventually 30 "no host lacks anything" lacks unprepared problems
finish
