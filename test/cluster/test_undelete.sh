#!/bin/bash
# A protected project gets its named, anonymous and folder volumes back after they were removed.
# lab: -m 1 -w 1
# seconds: 180
. "$(dirname "$0")/lib/test.sh"
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
mkdir "$work/files" && echo seed >"$work/files/word"
cat >"$work/compose.yaml" <<'END'
name: shop
x-skep: {protect: true}
services:
  db:
    image: busybox
    command: sleep 600
    stop_grace_period: 0s
    network_mode: none
    volumes: [data:/named, empty:/empty, /anonymous, ./files:/folder]
volumes: {data: {}, empty: {}}
END
compose() { ctl compose -f "$work/compose.yaml" "$@"; }
up() { compose up -d --store ./files; }
write() { compose exec -T db sh -c "echo $1 | tee /named/word /anonymous/word /folder/word"; }
has() { [ "$(compose exec -T db cat /named/word /anonymous/word /folder/word | xargs)" = "$1 $1 $1" ]; }
remove() { compose down -v --yes && ctl volume rm --yes "$(ctl volume ls -q)"; }
no_problem() { ! ctl status --format json | grep volume-; }

check "up" up || finish
check "real data" write real || finish
says "the removal names the way back" "ctl volume undelete shop" remove
says "the data is listed" "shop_data +shop" ctl volume ls --deleted
check "it is no problem" no_problem
check "a prune" ctl volume prune --force --anonymous
says "up on new volumes names the former ones" "newer data of .*shop_data" up || finish
says_not "the next up does not" "undelete" up
check "newer data" write newer || finish
says "undelete under a running task" "^Replaced data is set aside" ctl volume undelete shop
eventually 30 "the task has the real data" has real
check "down" compose down --yes -v
refuses "an early end needs a yes" "--yes" ctl volume prune --force --deleted
says "undelete while the project is down replaces nothing" "^If the project is down" ctl volume undelete shop
check "up again" up
eventually 30 "the task has the real data again" has real
check "down without volumes" compose down --yes
refuses "a removal needs a yes" "--yes" ctl volume rm shop_data
check "a removal" ctl volume rm --yes shop_data
says "an early end" shop_data ctl volume prune --force --deleted --yes
refuses "nothing is left" "nothing to bring back" ctl volume undelete shop
finish
