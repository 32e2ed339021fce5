#!/bin/bash
# A release that runs a migration is backed up first, also by a deployer. After failed releases, the advice returns to the
# code and the data from before the first of them.
# lab: own
# seconds: 120
. "$(dirname "$0")/lib/test.sh"
. "$here/lib/backups.sh"
trap 'lab down; rm -rf "$outside"' EXIT

release() { echo "RELEASE=$1" >"$outside/wiki/.env"; }
has_no_update_problem() { lacks 'wiki' problems; }

project_file wiki <<'END'
x-skep: {backup_before_release: true}
services:
  migrate:
    image: busybox
    command: sh -c 'echo $RELEASE >>/data/schemas; test $RELEASE = 1'
    network_mode: none
    volumes: ["pages:/data"]
  app:
    <<: *keeper
    restart: always
    network_mode: none
    environment: [RELEASE]
    volumes: ["pages:/data"]
    depends_on: {migrate: {condition: service_completed_successfully}}
volumes: {pages: }
END
release 1
check "a lab" lab up -m 1 -w 0 || finish
says_not "the first deployment needs no backup" 'Backing up' project_up wiki
give_note wiki_app before
says_not "nor does one that changes nothing" 'Backing up' project_up wiki
release 2
refuses "without a repository, nothing is deployed" 'nothing was deployed.*--no-backup' project_up wiki
check "configure" ctl backup configure "${access[@]}" --schedule off --keep last=1
says "a dry run announces the backup" 'Would back up wiki' project_up wiki --dry-run
same "and changes nothing" 1 "$(ctl stack history --format '{{.Revision}}' wiki)"
refuses "a failed release names the return" 'rollback --to 1 --with-data wiki' project_up wiki
give_note wiki_app after
release 3
refuses "so does its failed correction" 'rollback --to 1 --with-data wiki' project_up wiki
check "and the problem" has_problem '.*rollback --to 1 --with-data wiki'
refuses "a script needs --yes" 'gives up all writes since' ctl stack rollback --to 1 --with-data wiki </dev/null
refuses "the present revision has no backup" 'without a backup' ctl stack rollback --to 3 --with-data --yes wiki
check "the return" ctl stack rollback --to 1 --with-data --yes wiki
eventually 60 "the application starts on the former data" started_with wiki_app before
# shellcheck disable=SC2016 # the task expands it
same "in its former version" 1 "$(in_keeper wiki_app 'echo $RELEASE')"
same "and no later migration has touched that data" 1 "$(in_keeper wiki_app 'sort -u /data/schemas')"
eventually 60 "no problem is left" has_no_update_problem

check "a deployer" ctl user create -o "$outside/ci" --role deployer --stack wiki ci
as_ci() { lab exec m1 env -C "$outside/wiki" ctl --identity "$outside/ci" --host "$(host_address m1)" "$@" </dev/null; }
says "it can back up its project" 'is complete' as_ci backup run wiki
refuses "but not the cluster" 'deployer' as_ci backup run
refuses "nor return to a backup" 'deployer' as_ci stack rollback --to 1 --with-data --yes wiki
finish
