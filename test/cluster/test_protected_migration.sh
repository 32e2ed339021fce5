#!/bin/bash
# A failed migration runs once for each `up`, and not at all for a restore of its protected project, whose site comes back.
# lab: -m 1 -w 0
# seconds: 90
. "$(dirname "$0")/lib/test.sh"
. "$here/lib/backups.sh"
trap 'rm -rf "$outside"' EXIT

runs() { compose_in shop exec -T web cat /data/runs | xargs | grep -x -- "$1"; }
# up STATUS: deploys a migration that exits with that status.
up() { echo "M=$1" >"$outside/shop/.env" && project_up shop; }

project_file shop <<'YAML'
x-skep: {protect: true}
services:
  web:
    <<: *keeper
    restart: always
    volumes: ["data:/data"]
    depends_on: {migrate: {condition: service_completed_successfully}}
  migrate:
    image: busybox
    command: [sh, -c, 'echo $M >>/data/runs; exit $M']
    volumes: ["data:/data"]
volumes: {data: {}}
YAML
check "the project starts" up 0
check "backups are set up" ctl backup configure "${access[@]}" --schedule @yearly
check "a backup is made" ctl backup run
refuses "a migration fails" "migrate" up 1
refuses "and fails again" "Starting service shop_migrate" up 1
says_not "why advises no rollback, which would run a former migration" "rollback" echo "$(ctl why shop_migrate)"
check "each up has run it once" runs "0 1 1"
check "the data is restored" ctl backup restore --stack shop
eventually 20 "the site is back, and the migration has not run" runs 0
check "the former files are deployed" up 0
check "their migration has run" runs "0 0"
eventually 20 "no problem is left" ctl status
finish
