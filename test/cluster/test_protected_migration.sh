#!/bin/bash
# A failed migration runs once for each `up`, and not at all for a restore of its protected project, whose site comes back.
# lab: -m 1 -w 0
# seconds: 150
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
says "up says that an unchanged migration does not run" "migrate has completed before" up 0

project_file blog <<'YAML'
x-skep: {protect: true}
services:
  db:
    image: busybox
    command: [sh, -c, 'test $DB = good && exec sleep 10000']
    restart: always
    stop_signal: KILL
    volumes: ["data:/data"]
    healthcheck: {test: "true", interval: 2s}
  migrate:
    image: busybox
    command: echo migration $V ran
    depends_on: {db: {condition: service_healthy}}
volumes: {data: {}}
YAML
blog_up() { printf 'DB=%s\nV=%s\n' "$1" "$2" >"$outside/blog/.env" && project_up blog; }
has_run() { compose_in blog logs migrate | grep "migration $1 ran"; }

check "another project starts" blog_up good 1
eventually 20 "and its migration runs" has_run 1
refuses "its database fails before the next migration" "blog_db" blog_up bad 2
check "the advised rollback keeps that migration" ctl stack rollback --to 1 blog
says_not "up does not say that it will not run" "has completed before" blog_up good 2
eventually 20 "because it does" has_run 2
finish
