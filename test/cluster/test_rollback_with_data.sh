#!/bin/bash
# A release that runs a migration is backed up first, also by a deployer. After failed releases, a rollback returns to the
# code and the data from before them. It is advised only if the former version fails.
# A stack gets the backup for a changed image.
# lab: own
# seconds: 240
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
    command: sh -c 'echo $RELEASE >>/data/schemas; test $RELEASE != 2 -a $RELEASE != 3'
    network_mode: none
    volumes: ["pages:/data"]
  app:
    image: busybox
    command: >
      sh -c 'echo $RELEASE >>/data/schemas; grep -x 5 /data/schemas && exit 1; cat /data/note >/tmp/found;
      trap "sleep 3; exit" TERM; touch /tmp/started; sleep 3600 & wait'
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
refuses "a migration fails" 'migrate' remember project_up wiki
says_not "which gives up no writes" 'with-data' said
give_note wiki_app after
release 3
refuses "so does its correction" 'migrate' project_up wiki
check "that is a problem" has_problem 'update-'
says_not "but none of the data, while the former version runs" 'with-data' problems
refuses "a script needs --yes" 'gives up all writes since' ctl stack rollback --to 1 --with-data wiki </dev/null
refuses "the present revision has no backup" 'made no backup' ctl stack rollback --to 3 --with-data --yes wiki
check "the return" ctl stack rollback --to 1 --with-data --yes wiki
eventually 60 "the application starts on the former data" started_with wiki_app before
# shellcheck disable=SC2016 # the task expands it
same "in its former version" 1 "$(in_keeper wiki_app 'echo $RELEASE')"
same "and no later version has touched that data" 1 "$(in_keeper wiki_app 'sort -u /data/schemas')"
eventually 60 "no problem is left" has_no_update_problem

check "a deployer" ctl user create -o "$outside/ci" --role deployer --stack wiki ci
as_ci() { lab exec m1 env -C "$outside/wiki" ctl --identity "$outside/ci" --host "$(host_address m1)" "$@" </dev/null; }
refuses "it cannot back up the cluster" 'deployer' as_ci backup run
give_note wiki_app second
release 4
says "but its release gets a backup" 'Backing up wiki' as_ci compose up -d --pull never --wait
refuses "to which it cannot return" 'deployer' as_ci stack rollback --to 4 --with-data --yes wiki
give_note wiki_app third

# The version that is left has worked, so an ordinary rollback would let it serve until the migration has ended.
check "an admin can" remember ctl stack rollback --to 4 --with-data --yes wiki
eventually 60 "the application starts on that backup" started_with wiki_app second
same "which no later version has touched" 1 "$(in_keeper wiki_app 'sort -u /data/schemas')"
eventually 60 "without a problem" has_no_update_problem
check "the printed command" take_advice 'ctl volume failover wiki_pages' said
eventually 60 "brings the newer data back" started_with wiki_app third

check "another rollback" ctl stack rollback --to 1 --with-data --yes --detach wiki
refuses "lets nobody roll back" 'being rolled back' ctl stack rollback -d --to 5 wiki
refuses "or deploy meanwhile" 'being rolled back' project_up wiki --no-backup
eventually 90 "and ends without its client" started_with wiki_app second

# Here the migration succeeds, and the judge of a protected project sees the application fail.
sed -i 's/^x-skep: {/&protect: true, /' "$outside/wiki/compose.yaml"
release 5
refuses "a protected release names the plain rollback" 'Next: ctl .* rollback' remember project_up wiki
says_not "and no other" 'with-data' said
check "that rollback" ctl service rollback -d wiki_app
eventually 60 "the former version fails too, so the return is named" has_problem '.*rollback --to 6 --with-data wiki'
why_names_return() { { ctl why wiki_app || true; } | grep -e 'rollback --to 6 --with-data wiki'; }
eventually 60 "also by why" why_names_return
check "that return" ctl stack rollback --to 6 --with-data --yes wiki
eventually 60 "serves the former data" started_with wiki_app second
same "untouched" 1 "$(in_keeper wiki_app 'sort -u /data/schemas')"
eventually 60 "and ends the problems" has_no_update_problem

# The line stands in the first of two files. The service has a volume and a folder, and its release adds a volume.
mkdir "$outside/files"
project_file blog <<END
x-skep: {backup_before_release: true}
services:
  app:
    <<: *keeper
    volumes: ["posts:/data", "$outside/files:/files"]
    deploy: {placement: {constraints: [node.hostname==m1]}}
volumes: {posts: , cache: }
END
# deploy_blog SERVICES [OPTION...]
deploy_blog() {
    echo "{x-skep: {protect: false}, services: {$1}}" >"$outside/blog/more.yaml"
    ctl stack deploy --detach=false --prune --resolve-image never -c "$outside/blog/compose.yaml" -c "$outside/blog/more.yaml" "${@:2}" blog
}
next='app: {image: "busybox:next", volumes: ["cache:/cache"]}'
check "another image" lab docker m1 build -t busybox:next - <<<$'FROM busybox\nLABEL release=next'
check "a stack" deploy_blog 'app: {}'
says_not "a changed setting needs no backup" 'Backing up' deploy_blog 'app: {environment: [A=1]}'
give_note blog_app before
check "a file in the folder" in_keeper blog_app 'echo before >/files/note'
check "a slow backup of another service" keeper slow --mount src=slow,dst=/data --backup-dump 'sleep 8; echo done'
give_note slow any
check "begins" ctl backup run --detach
says "a changed image waits for it" 'Waiting for another backup' deploy_blog "$next"
give_note blog_app after
check "a later file" in_keeper blog_app 'echo after >/files/note'
says "the return leaves the newer volume" 'blog_cache is not in the backup' ctl stack rollback --to 2 --with-data --dry-run blog
check "a return" ctl stack rollback --to 2 --with-data --yes --detach blog
check "loses its leader" eval 'lab stop m1 managerd && lab start m1 managerd && lab settle'
eventually 90 "and brings the volume back" in_keeper blog_app 'grep -x before /data/note'
same "and the folder" before "$(in_keeper blog_app 'cat /files/note')"
says_not "and the image" next ctl service inspect --format '{{.Spec.TaskTemplate.ContainerSpec.Image}}' blog_app

eventually 60 "a dump that fails" deploy_blog 'app: {x-skep: {backup_dump: exit 3}}'
refuses "stops a release" 'nothing was deployed' deploy_blog "$next"
loose="loose: {image: busybox, volumes: ['$outside/loose:/loose'],
    deploy: {replicas: 0, placement: {constraints: [node.hostname==none]}}}"
check "a folder without a host" deploy_blog "app: {}, $loose"
refuses "stops it too" 'nothing was deployed.*it lacks .*loose' deploy_blog "$next, $loose"
says_not "unless it asks for no backup" 'Backing up' deploy_blog "$next, $loose" --no-backup

# The former version would write to its folder on the host again, which the rollback does not reach.
project_file notes <<'END'
x-skep: {backup_before_release: true}
services:
  app: {<<: *keeper, image: "${IMAGE:-busybox}", restart: always, volumes: ["notes:/data", "./files:/files"]}
volumes: {notes: }
END
mkdir "$outside/notes/files"
echo first >"$outside/notes/files/page"
check "a project with a folder" project_up notes
give_note notes_app before
echo IMAGE=busybox:next >"$outside/notes/.env"
says "its release stores that folder" 'Backing up' project_up notes --store ./files
give_note notes_app after
echo later >"$outside/notes/files/page"
refuses "so the return is refused" 'would not restore .*files' remember ctl stack rollback --to 1 --with-data --yes notes
advice=$(said | grep -o "backup restore --stack [^']*")
check "the project is stopped" compose_in notes stop
check "and rolled back" ctl stack rollback --to 1 --detach notes
# shellcheck disable=SC2086 # the words of a command
check "the advised restore" ctl $advice --yes
check "and a start" compose_in notes start
eventually 60 "bring the volume back" in_keeper notes_app 'grep -x before /data/note'
same "and the folder" first "$(in_keeper notes_app 'cat /files/page')"
finish
