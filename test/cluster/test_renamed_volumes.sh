#!/bin/bash
# While a volume's old and new name both exist, a restore names the one that was in use, and `up` says when it switches.
# lab: -m 1 -w 0
# seconds: 60
. "$(dirname "$0")/lib/test.sh"
. "$here/lib/backups.sh"
trap 'rm -rf "$outside"' EXIT

up_with() { echo "V=$1" >"$outside/shop/.env" && project_up shop; }
write() { compose_in shop exec -T web sh -c "echo $1 >>/data/rows"; }
has_rows() { compose_in shop exec -T web cat /data/rows | xargs | grep -x -- "$1"; }

project_file shop <<'YAML'
services:
  web:
    <<: *keeper
    restart: always
    volumes: ["${V}:/data"]
volumes: {old: {}, new: {}}
YAML
check "backups are set up" ctl backup configure "${access[@]}" --schedule @yearly
check "the project starts" up_with old
check "and gets a row" write one
says "a new name is a new volume" "gets a new volume" up_with new
check "which gets a stray row" write stray
says "the way back is announced" "returns to volume shop_old at /data; what it has written to volume shop_new" up_with old
check "a second row" write two
check "a backup has both volumes" ctl backup run
says_not "whose restore takes the volume in use without a warning" "At the time of this backup" ctl backup restore --stack shop --dry-run
says "so is the next switch" "returns to volume shop_new" up_with new
refuses "the former task's container keeps its volume" "remove it with 'docker rm ID' on m1" ctl volume rm shop_old
check "the containers go" lab docker m1 container prune -f
check "and so can the volume" ctl volume rm shop_old
says "a restore names the volume that was in use" "shop_web had shop_old at /data, and not shop_new" remember ctl backup restore --stack shop
eventually 20 "but takes the one that it was asked for" has_rows stray
check "the service is stopped" compose_in shop stop
# shellcheck disable=SC2046 # the command has several words
check "the advice is followed" $(said | grep -o "ctl backup restore --at [^']*" | head -n 1)
check "the service is started" compose_in shop start
eventually 20 "with the rows that were in use then" has_rows "one two"
says "the warning also comes for data that was just restored" "and not shop_new" ctl backup restore --stack shop --dry-run
finish
