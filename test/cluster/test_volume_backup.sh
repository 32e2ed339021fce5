#!/bin/bash
# Backups of volumes and their restore, through files and through restic, with bad input; and a single writer
# whose node is cut off.
# lab: -m 1 -w 2
# seconds: 90
# The scripts in single quotes run in the lab's hosts and containers.
# shellcheck disable=SC2016
. "$(dirname "$0")/lib/test.sh"

dir=/run/volume-backup
# at SCRIPT: runs it on the manager, in the test's folder.
at() { lab exec m1 env RESTIC_PASSWORD=lab RESTIC_REPOSITORY=$dir/repo RESTIC_CACHE_DIR=$dir/cache bash -o pipefail -c "cd $dir && $1"; }
data() { lab docker "$1" volume inspect --format '{{.Mountpoint}}' "$2"; }
# in_volume HOST VOLUME SCRIPT
in_volume() { lab exec "$1" sh -ec "cd $(data "$1" "$2"); $3"; }
describe() { in_volume "$1" "$2" 'find . ! -name "[ab]" ! -type d -printf "%p %y %m %U %n %s %T@ %l\n" | sort; cksum big; getfacl -n big'; }
lacks_volume() { lacks "^$2\$" lab docker "$1" volume ls -q && lacks "^$2\$" ctl volume ls -q; }
copies() { lab exec "$1" find /var/lib/docker -ignore_readdir_race -maxdepth 2 -path '*skep-copies/[!.]*'; }
no_copies() { no_output copies "$1"; }
has_copy() { copies "$1" | grep .; }

lab exec m1 mkdir -p $dir
# The task keeps a at b or one ahead of it, which a backup of one moment must show too.
check "a writer on w1" ctl service create -d --no-resolve-image --name ledger --stop-grace-period 1s --constraint node.hostname==w1 \
    --mount type=volume,source=ledger,target=/data,volume-label=team=shop busybox \
    sh -c 'while :; do echo >>/data/a; echo >>/data/b; usleep 50000; done'
eventually 60 "it runs" only_on ledger w1 1
eventually 60 "its volume is known" ctl volume inspect ledger
check "with files of all kinds" in_volume w1 ledger 'head -c 6000000 /dev/urandom >big; ln big hard; ln -s /etc link; truncate -s 100M sparse
    chown 70:70 big; setfacl -m u:1234:r big'

# ---- backup ---------------------------------------------------------------------------------------------
says "a backup runs its command first" '^saved$' at "ctl volume backup ledger one.tar --exec 'echo 42 >/data/checkpoint; echo saved' 2>&1 >/dev/null"
says "tar reads it" '^42$' at 'tar -xOf one.tar data/checkpoint'
lead=$(at 'echo $(($(tar -xOf one.tar data/a | wc -c) - $(tar -xOf one.tar data/b | wc -c)))')
check "it shows one moment ($lead)" test "$lead" = 0 -o "$lead" = 1
says "its time is recorded" '"BackedUpAt": "2' ctl volume inspect ledger
sum=$(at 'cksum one.tar')
refuses "a failed command" "exited with status 3" at "ctl volume backup ledger one.tar --exec 'exit 3'"
same "keeps the previous file, and adds none" "$sum" "$(at 'cksum one.tar*')"
refuses "a full disk at the client" "No space left" at 'ctl volume backup ledger /dev/full'
refuses "an unknown volume fails a pipe" "nothing" at 'ctl volume backup nothing - | cat'
refuses "no archive goes to a terminal" "terminal" at "script -qec 'ctl volume backup ledger -' /dev/null </dev/null"
refuses "a reader that goes away" "^got 1$" at 'ctl volume backup ledger - | head -c 1 | wc -c | sed "s/^/got /"'
eventually 60 "no copy stays on w1" no_copies w1

# ---- restore --------------------------------------------------------------------------------------------
check "a restic repository" at 'restic init'
check "a backup into restic" at 'ctl volume backup ledger - | restic backup --stdin --stdin-filename ledger.tar'
says "a restore out of it" '^second@w2$' at 'restic dump --path /ledger.tar latest /ledger.tar | ctl volume restore second - --node w2'
same "the files are as they were" "$(describe w1 ledger)" "$(describe w2 second)"
says "the labels too" shop lab docker w2 volume inspect --format '{{.Labels.team}}' second

refuses "a truncated archive" "truncated" at 'head -c 3000000 one.tar | ctl volume restore third - --node w2'
refuses "one that ends between entries" "truncated" at 'head -c -2048 one.tar | ctl volume restore third - --node w2'
refuses "a foreign one" "not made by" at 'tar -c one.tar | ctl volume restore third - --node w2'
refuses "a bad name" "a volume's name" at 'ctl volume restore ../third one.tar --node w2'
refuses "a name with data" "second with other data" at 'ctl volume restore second one.tar'
refuses "a name in use" "in use by service ledger" at 'ctl volume restore ledger one.tar'
refuses "a name on another node" "exists on node w1; add --replace" at 'ctl volume restore ledger one.tar --node w2'
refuses "which is in use there" "in use by service ledger" at 'ctl volume restore ledger one.tar --node w2 --replace'
eventually 60 "no copy stays on w2" no_copies w2
at 'mkfifo stall; (head -c 3000000 one.tar; cat stall) 2>/dev/null | ctl volume restore third - --node w2 >/dev/null 2>&1 & echo $! >pid' >/dev/null 2>&1
eventually 60 "a restore is under way" has_copy w2
check "its client is killed" at 'kill -KILL "$(cat pid)"; : >stall'
eventually 90 "its copy is removed" no_copies w2
check "none of them made the volume" lacks_volume w2 third

check "Docker's API on m1" start_api m1
for socket in docker docker-read-only; do
    says "$socket.sock does not offer backups" '^40[34]$' lab exec m1 curl -s -o /dev/null -w '%{http_code}' -X POST \
        --unix-socket /run/skep/$socket.sock http://d/node/w1/skep/volume-archive
done

# ---- w1 is cut off, and its agent restarts meanwhile ------------------------------------------------------
check "the ledger may run on any worker" ctl service update -d --constraint-rm node.hostname==w1 --constraint-add node.role==worker ledger
check "only w1 takes tasks" ctl node update --availability pause w2
says "a single writer is not updated start-first" "updated stop-first" ctl service create -d --no-resolve-image --name shared \
    --constraint node.role==worker --update-order start-first --stop-after-disconnect 25s --stop-grace-period 1s busybox sleep 3600
eventually 60 "it runs on w1" only_on shared w1 1
check "w2 takes tasks again" ctl node update --availability active w2
old=$(task_on shared w1)
lab partition w1 m1
lab kill w1 agentd
lab start w1 agentd
eventually 90 "w1 is down" node_is w1 Down
refuses "its volume cannot be backed up" "w1 is down" at 'ctl volume backup ledger two.tar'
check "but it can be restored on w2" at 'ctl volume restore ledger one.tar --node w2 --replace'
eventually 90 "where the waiting task starts" only_on ledger w2 1
says "on the restored data" '^42$' in_task ledger w2 cat /data/checkpoint
eventually 120 "the single writer is replaced" only_on shared w2 1
says "its old container has stopped" '^false$' lab docker w1 inspect --format '{{.State.Running}}' "$old"
ended=$(lab docker w1 inspect --format '{{.State.FinishedAt}}' "$old")
began=$(lab docker w2 inspect --format '{{.State.StartedAt}}' "$(task_on shared w2)")
check "before the new one started" test "$(date -d "$ended" +%s%N)" -lt "$(date -d "$began" +%s%N)"
lab heal
eventually 90 "w1 is back" all_ready 3
finish
