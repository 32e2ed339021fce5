#!/bin/bash
# A drill starts an isolated copy on the backup, says why one fails, and leaves nothing, also after the loss of the leader.
# lab: own
# seconds: 300
. "$(dirname "$0")/lib/test.sh"
. "$here/lib/backups.sh"
trap 'lab down; rm -rf "$outside"' EXIT

drill() { remember ctl backup drill shop; }
objects() { for kind in service volume network secret config; do ctl "$kind" ls || return; done; }
# on_hosts COMMAND: runs it in a shell of each host.
on_hosts() { for host in m1 m2 m3; do lab exec "$host" sh -c "$1" || return; done; }
leftovers() { objects && on_hosts 'docker ps -a; docker volume ls; grep -rls hush-customer /var/lib/skep/kept-logs; grep -rls drill- /var/lib/docker/skep* /var/lib/docker/volumes/*/; true'; }
is_clean() { lacks 'drill-|/var/lib' leftovers; }
copy_of() { ctl service ls --format '{{.Name}}' | grep -x "drill-.*_$1"; }
in_copy() { ctl exec "$(copy_of "$1").1" sh -ec "$2"; }
has_listed() { ctl backup ls 2>&1 | grep -E -- "$1"; }
is_testing() { in_copy app 'test -e /tmp/testing'; }

# The check waits while the data has a file `hold`, so that the test can look at the copy.
project_file shop <<'END'
x-service: &service {image: busybox, init: true, restart: always}
services:
  db:
    <<: *service
    command:
      - sh
      - -ec
      - |
        [ -e /data/rows ] || { echo sound >/data/rows; cp /run/secrets/password /data/password; }
        grep -q sound /data/rows || { echo "PANIC: bad page"; exit 1; }
        [ ! -e /anonymous/mark ] || echo hush-customer
        exec httpd -f -h /data
    healthcheck: {test: wget -q -O /dev/null http://127.0.0.1/rows, interval: 1s}
    secrets: [password]
    volumes: ["data:/data", /anonymous]
    x-skep: {backup_schedule: "${SCHEDULE:-@yearly}", backup_drill: "${DRILL:-off}"}
  app:
    <<: *service
    command: sh -c 'echo app >/tmp/index.html; exec httpd -f -h /tmp'
    ports: ["8080:80"]
    depends_on: {db: {condition: service_healthy}}
    healthcheck: {test: "true", interval: 1s}
    secrets: [password]
    volumes: ["./uploads:/uploads", "./settings:/settings:ro", "/etc/localtime:/etc/localtime:ro"]
    x-skep:
      backup_check: |
        set -e; touch /tmp/testing; grep -q photo /uploads/file; grep -q blue /settings
        while wget -q -O /dev/null http://db/hold 2>/dev/null; do sleep 1; done
        wget -q -O - http://shop_db/password | cmp -s - /run/secrets/password || { echo "password refused"; exit 1; }
  watcher: {<<: *service, command: sleep 3600, network_mode: host}
  pager: {<<: *service, command: sleep 3600, depends_on: [watcher]}
volumes: {data: {name: rows}}
secrets: {password: {file: ./password}}
END
mkdir "$outside/shop/uploads"
echo photo >"$outside/shop/uploads/file"
echo blue >"$outside/shop/settings"
echo first >"$outside/shop/password"
in_db() { ctl exec shop_db.1 sh -ec "$1"; }

check "a lab" lab up -m 3 -w 0 --acme || finish
lab acme dns mail.test m1
check "production" project_up shop --wait --store ./uploads || finish
check "configure" ctl backup configure "${access[@]}" --schedule @yearly
refuses "no such project" 'name one deployed project' ctl backup drill nothing
refuses "no backup" 'says nothing about the backup' drill
in_db 'echo 1 >/anonymous/mark'
check "a backup" ctl backup run || finish
good=$(newest_backup)
in_db 'rm /anonymous/mark' # only copies log this secret
tasks=$(ctl service ps -q shop_db shop_app)

check "a drill passes" drill
says "it names what it leaves out" "Left out: shop_watcher, because it uses the host's network" said
says "and what depends on that" 'Left out: shop_pager, because it depends on shop_watcher' said
check "nothing is left" is_clean
says "the list says so" "^shop: restored and started on [A-Z][a-z]+day, in .*backup $good.*left out: shop_" ctl backup ls
address=$(lab ui m1)
says "and so does the page" 'restored and started on' \
    curl -fsS --noproxy '*' -H "Authorization: Bearer ${address##*=}" "${address%%/\?*}/api/stacks/shop/backups"
says_not "a script gets only the table" restored ctl backup ls --format '{{.ID}}'

# ---- isolation, and the loss of the leader ----
in_db 'touch /data/hold'
check "a backup that holds the check" ctl backup run
in_db 'rm /data/hold'
drill >/dev/null &
waiting=$!
eventually 90 "its check runs" is_testing
refuses "a second drill" 'a drill is under way' ctl backup drill shop
for host in 10.77.0.1{1,2,3}; do
    check "production reaches $host" in_db "timeout 5 wget -q -O /dev/null http://$host:8080/"
    check "the copy does not" in_copy app "! timeout 2 wget -q -O /dev/null http://$host:8080/"
done
# shellcheck disable=SC2016 # the container expands it
check "nor through a gateway" in_copy app 'own=$(hostname -i); ! timeout 2 wget -q -O /dev/null "http://${own%.*}.1:8080/"'
check "production finds an outside name" in_db 'nslookup -type=a mail.test. | grep 10.77.0.11'
check "the copy does not" in_copy app '! timeout 3 nslookup -type=a mail.test. | grep 10.77.0.11'
check "nor at the name server" in_copy app '! timeout 3 nslookup -type=a mail.test. 10.77.0.251 | grep 10.77.0.11'
check "nor does it reach production" in_copy app "! timeout 2 wget -q -O /dev/null http://$(in_db 'hostname -i')/rows"
check "the copy writes" in_copy db 'echo copy >/data/new'
check "not to production" in_db 'test ! -e /data/new'
check "a backup runs beside it" ctl backup run
says_not "without the copy" drill- plain_restic snapshots
says_not "which is no problem" drill- problems
old=$(ctl node ls --format '{{.Hostname}} {{.ManagerStatus}}' | awk '$2 == "Leader" { print $1 }')
check "the leader is lost" lab stop "$old" managerd
check "and returns" lab start "$old" managerd
lab settle
eventually 30 "the check is let go" in_copy db 'rm /data/hold'
eventually 90 "the new leader removes the copy" is_clean
check "and it has passed" wait "$waiting"

# ---- failures ----
in_db 'echo torn >/data/rows'
check "a backup of a damaged database" ctl backup run
in_db 'echo sound >/data/rows'
refuses "fails" 'shop_db: it keeps ending' drill
says "with its log" 'shop_db \| PANIC: bad page' said
eventually 30 "which is a problem" has_problem 'backup-drill-failed shop_db .*PANIC: bad page'
check "a drill begins" ctl backup drill -d shop
eventually 30 "and has its copy" copy_of db
check "it is cancelled" ctl backup run --cancel
eventually 60 "and removed" is_clean
eventually 30 "it says nothing" has_listed 'says nothing about the backup: it was cancelled'
check "so the problem stays" has_problem backup-drill-failed
check "an earlier backup passes" ctl backup drill shop --at "$good"
eventually 30 "and ends the problem" lacks drill problems
same "production has kept its tasks" "$tasks" "$(ctl service ps -q shop_db shop_app)"

# ---- a host that is lost with the copy, and returns ----
in_db 'touch /data/hold'
check "a backup that holds the check" ctl backup run
check "a drill begins" ctl backup drill -d shop
eventually 90 "its check runs" is_testing
host=$(ctl service ps --format '{{.Node}}' "$(copy_of db)" | sed -n 1p)
says_not "the copy is no obstacle in a plan" drill- ctl node update --dry-run --availability drain "$host"
check "a drain does not wait for it" ctl node update --availability drain "$host"
eventually 60 "it gives way" has_listed 'says nothing about the backup: it gave way'
check "and leaves nothing" is_clean
check "the host is active" ctl node update --availability active "$host"
check "another drill begins" ctl backup drill -d shop
eventually 90 "its check runs" is_testing
host=$(ctl service ps --format '{{.Node}}' "$(copy_of db)" | sed -n 1p)
check "its host is lost" lab kill "$host"
eventually 120 "the drill gives way" lacks drill- ctl service ls
check "the host returns" lab start "$host"
lab settle
eventually 120 "and deletes the copy" is_clean

echo second >"$outside/shop/password"
check "another password" project_up shop --wait --store ./uploads
refuses "no longer fits" 'shop_app: its check failed' remember ctl backup drill shop --at "$good"
says "as the check says" 'password refused' said
printf '%s\n' SCHEDULE=off 'DRILL="* * * * *"' >"$outside/shop/.env"
check "the database's backups are turned off, and drills on" project_up shop --wait --store ./uploads
eventually 150 "a scheduled one finds data that is left out" has_problem 'backup-drill-failed .*the backup lacks .* of service shop_db'
check "the project is removed" compose_in shop down
eventually 30 "which ends the problem" lacks drill problems

project_file wiki <<'END'
services:
  app:
    <<: *keeper
    volumes: ["./pages:/data"]
    x-skep: {backup_check: grep -q saved /data/page && echo drilled >/data/page}
END
mkdir "$outside/wiki/pages"
echo saved >"$outside/wiki/pages/page"
check "a project with a folder of its host" project_up wiki
check "its backup" ctl backup run wiki
echo newer >"$outside/wiki/pages/page"
check "the copy gets that folder from the backup" ctl backup drill wiki
same "and leaves the original alone" newer "$(cat "$outside/wiki/pages/page")"
eventually 30 "nothing is left" is_clean
finish
