#!/bin/bash
# A backup's files are listed and fetched by the names of the Compose file, also when the project and its host are gone. A fetch
# that fails leaves nothing, and none overwrites a file.
# lab: own
# seconds: 150
. "$(dirname "$0")/lib/test.sh"
. "$here/lib/backups.sh"
trap 'lab down; rm -rf "$outside"' EXIT

got=$outside/got
files() { ctl backup files "$@"; }
fetch() { lab exec m1 env -C "$got" ctl backup fetch "$@"; }
text_of() { fetch "$@" -o -; }

project_file shop <<'END'
services:
  db:
    <<: *keeper
    network_mode: none
    volumes: ["db:/data", "./files/uploads:/data/uploads", "./logs:/logs", "./shop.ini:/shop.ini"]
    deploy: {placement: {constraints: [node.hostname==w1]}}
    x-skep: {backup_dump: cat /data/note}
volumes: {db: }
END
mkdir -p "$got" "$outside/shop/files/uploads/2027" "$outside/shop/logs"
echo picture >"$outside/shop/files/uploads/2027/a.jpg"
echo setting >"$outside/shop/shop.ini"
check "a lab" lab up -m 1 -w 1 || finish
check "a shop" project_up shop --store ./logs --store ./shop.ini
check "a service outside it" keeper queue --mount src=jobs,dst=/data
give_note shop_db first
give_note queue job
check "odd files" in_keeper shop_db 'cd /data; mkdir -p d/empty "d/a[1]*"; echo glob >"d/a[1]*/f?"; mkfifo d/pipe "d/a[1]*/deep"; ln -s /etc d/link
    touch "d/two
lines"; head -c 20000000 /dev/urandom >big; sha256sum big >sum'
eventually 30 "the volumes are known" ctl volume inspect jobs shop_db
check "a repository" ctl backup configure "${access[@]}" --schedule off
check "a backup" ctl backup run || finish
first=$(newest_backup)
give_note shop_db second
check "another" ctl backup run

echo "  ---- names"
says "the items" '^db/ +db:/data ' remember files shop
says "a folder among them" '^\./logs ' said
says "and the dump" '^db\.dump ' said
same "a volume's key" second "$(text_of shop db/note)"
same "its name, in an earlier backup" first "$(text_of shop shop_db/note --at "$first")"
same "a project folder" picture "$(text_of shop ./files/uploads/2027/a.jpg)"
same "a project file" setting "$(text_of shop ./shop.ini)"
refuses "a container's path is no name" 'unknown' fetch shop db:/data/note
says "a host's folder is named to a script" 'Reading /.*/files/uploads in' text_of shop ./uploads/2027/a.jpg
same "the dump, as the advice names it" second "$(text_of shop_db shop_db.dump)"
same "a volume outside a project" job "$(text_of jobs jobs/note)"
refuses "an ambiguous name" 'ambiguous.*db\.dump' fetch shop db
refuses "an unknown one" 'unknown.*\./logs' fetch shop dbs
refuses "a missing file" 'db/nope: no such file' fetch shop db/nope
refuses "a path that leaves the volume" 'name a path in the data' fetch shop db/../jobs/note
refuses "a time before all backups" 'no such backup' files shop --at 2001-01-01
says "a name stays on its line" ' two\\nlines$' files shop db/d
says "a recursive listing" ' d/a\[1\]\*/f\?$' files shop db/ -r
says "the audit log has the path" 'backup fetch.*/skep/volumes/shop_db.*/note' ctl audit
check "a deployer" ctl user create ci --role deployer --stack shop -o "$outside/ci"
refuses "may not fetch" 'deployer' lab exec client ctl --identity "$outside/ci" --host "$(host_address m1)" backup fetch shop db/note -o -

echo "  ---- without the project and its host"
check "the shop is removed" compose_in shop down -v
check "its host stops" lab stop w1 agentd
eventually 60 "and is missed" lacks Ready ctl node ls --filter name=w1
says "a folder's special file is named" 'pipe is a fifo' fetch shop db/d
same "its files arrive" glob "$(cat "$got/d/a[1]*/f?")"
check "with an empty folder and a link" test -d "$got/d/empty" -a -L "$got/d/link"
refuses "nothing is overwritten" 'd exists' fetch shop db/d
check "a whole volume" fetch shop db/ -o all
check "is intact" env -C "$got/all" sha256sum -c sum
check "an empty folder alone" fetch shop ./logs

echo "  ---- a fetch that goes wrong"
rm -rf "${got:?}"/*
mkdir "$outside/bin"
cat >"$outside/bin/restic" <<END
#!/bin/bash
set -o pipefail
case "\$*" in *" dump "*) $(command -v restic) "\$@" | sh $outside/filter ;; *) exec $(command -v restic) "\$@" ;; esac
END
chmod +x "$outside/bin/restic"
lab stop m1 agentd && SKEP_BUILD_m1=$outside/bin lab start m1 agentd
eventually 60 "an agent whose dumps pass a filter" files shop db/note
echo 'tar --delete -f - skep/volumes/shop_db/d/link' >"$outside/filter"
refuses "an orderly archive lacks one link" 'not sent what it lists' fetch shop db/d
discarded() { text_of "$@" >/dev/null; }
refuses "also on standard output" 'not sent what it lists' discarded shop db/d
echo 'head -c 3; cat >/dev/null' >"$outside/filter"
refuses "a file is short" 'not sent what it lists' fetch shop db/note
prints_nothing "they leave nothing" ls -A "$got"
echo "echo mine >$got/note; cat" >"$outside/filter"
refuses "a file appears meanwhile" 'appeared' fetch shop db/note
same "and stays" mine "$(cat "$got"/*)"
rm "$got/note"
echo "head -c 9000000; sleep 600" >"$outside/filter"
has_begun() { find "$got" -type f -size +1M | grep .; }
for what in db/big db/; do
    fetch shop "$what" >"$outside/said" 2>&1 &
    eventually 60 "the fetch of $what has begun" has_begun
    lab stop m1 agentd
    wait $!
    same "it fails when its agent goes" 1 $?
    prints_nothing "and leaves nothing" ls -A "$got"
    SKEP_BUILD_m1=$outside/bin lab start m1 agentd
    eventually 60 "the agent is back" files shop db/note
done

echo "  ---- a damaged repository"
echo cat >"$outside/filter"
find "$repository/data" -type f -size +1M -exec chmod u+w {} + -exec truncate -s 1M {} +
refuses "a file fails" 'restic|repository' fetch shop db/big
prints_nothing "and leaves nothing" ls -A "$got"
finish
