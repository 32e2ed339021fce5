# Opens what 0.4.0 wrote (test/data/v4), and states what must work then. Sourced after test.sh by test_released_v4*.sh.
# The repository has two backups, and volume.txt is what tree() printed of the volume `files`. The routes' certificates become due
# in August 2033.
. "$here/lib/released.sh"
. "$here/lib/https.sh"
data=$here/../data/v4

if [ "$(uname -m)" != x86_64 ]; then
    skip "the cluster's built image is for x86-64"
    finish
fi

shop() { m1 env -C /opt/shop ctl compose "$@"; }
update() { ctl service update -d --no-resolve-image "$@"; }
edition() { inside "$1" sh -c 'echo $EDITION'; }
stored() { stored_facts | sed -n "s/^$1 = \"\(.*\)\"/\1/p"; }
former_m1=$(stored 'node m1 ID')

# ---- opening -------------------------------------------------------------------------------------------

# empty_hosts: starts a new lab with the cluster's surroundings, which are the repository and the receivers.
empty_hosts() {
    new_lab
    lab exec client setsid -f /usr/bin/python3 "$here/notify/server.py" "$outside" >/dev/null 2>"$outside/requests" </dev/null
    eventually 20 "the receivers listen" request -f http://127.0.0.1:8080/probe
}

place_folders() { m1 cp -a "$kept/shop" /opt/; }

# Containers come first: until the agents have looked, the tasks count as running, as they did on the old disks.
all_run() { [ "$(lab containers | wc -l)" -ge 13 ] && runs 13 shop_{site,db,cache,uploads} blog_{app,pages} admin files app web stuck; }

# ---- facts ---------------------------------------------------------------------------------------------

facts() {
    local name
    cluster_facts shop blog files
    rows image .ID ctl image ls --no-trunc
    rows receiver .Name ctl notify ls
    rows secret-version .Version ctl secret versions key
    for name in web stuck app migrate shop_cache; do rows "history $name" .Revision ctl service history "$name"; done
    # Refusals and failures are only in the leader's memory.
    ctl audit --format json | jq -sr 'map(select(.Result == "done")) | to_entries[] | .key as $n | .value | to_entries[]
        | "audit \($n + 1) \(.key) = \(.value | tojson)"'
    [ ! -d "$disks/m1/etc-skep/kept" ] || rows context .Name laptop context ls
}

# A volume's generation rises when its folder has another inode, as after unpacking. The next attempt for refused.test is due,
# and replaces the stored reason with its own.
changing+='|^volume [^ ]* Generation = |^route refused.test Reason '

no_generation_fell() {
    local name generation
    while read -r _ name _ _ generation; do
        [ "$(ctl volume inspect -f '{{.Generation}}' "$name" </dev/null)" -ge "$generation" ] || { echo "$name" && return 1; }
    done < <(stored_facts | grep '^volume [^ ]* Generation = ')
}

# ---- what is there -------------------------------------------------------------------------------------

# trusting ROOT COMMAND...: gives `request` or `answers` a root of the operator's files, and sends it to w1.
trusting() { "${@:2}" --connect-to ::10.77.0.101: --cacert "$outside/kept/$1"; }

# The lab's certificate authority is a new one, so only the stored certificates lead to the kept root.
routes_serve() {
    eventually 30 "a route has its certificate" prints 'shop of v4' trusting acme-root.pem request https://shop.test/
    eventually 30 "a redirect" trusting acme-root.pem answers '30. https://shop.test/' https://www.shop.test/
    eventually 30 "a wildcard" prints 'blog of v4' trusting acme-root.pem request https://any.blog.test/
    eventually 30 "an own certificate" prints 'admin of v4' trusting own.pem request -u keeper:swordfish https://admin.test/back/
    check "its route asks for the password" trusting own.pem answers 401 https://admin.test/back/
    says "and refuses other addresses" '^403$' trusting own.pem m1 curl -sS -m 30 --noproxy '*' -o /dev/null -w '%{http_code}' \
        -u keeper:swordfish https://admin.test/back/
    same "the ACME account has its key" "$(cat "$outside/kept/challenge")" \
        "$(trusting own.pem request http://shop.test/.well-known/acme-challenge/token)"
}

data_is_there() {
    local i
    same "the services are on their nodes" 'w1 w1 w1 m1' "$(for i in shop_db files blog_app shop_uploads; do running "$i"; done | xargs)"
    same "a named and an anonymous volume" $'early\nlate\nlater\nentry' "$(inside shop_db.1 cat /data/rows /journal/entries)"
    for i in 1 2; do same "replica $i has its newer anonymous volume" "replica $i" "$(inside "shop_cache.$i" cat /cache/name)"; done
    same "the owner of a tmpfs" 12:34 "$(inside shop_cache.1 stat -c %u:%g /scratch)"
    same "a tied folder" picture "$(inside shop_uploads.1 cat /uploads/first)"
    same "a volume with all its files" "$(cat "$data/volume.txt")" "$(tree w1 files)"
    same "and its label" v4 "$(lab docker w1 volume inspect -f '{{.Labels.of}}' files)"
    same "a paused update keeps the release that worked" good "$(edition stuck.1)"
    same "a scaled service has its release" 2 "$(edition web.2)"
}

receivers_work() {
    local name
    for name in inbox tardy mail heartbeat; do check "$name takes a message" ctl notify test "$name"; done
    check "a webhook has its address" grep -F 'POST /inbox/token-of-v4 ' "$outside/requests"
    check "so has a chat" grep -F 'POST /tardy/token ' "$outside/requests"
    check "which gets its own form" grep '^{"text"' "$outside/tardy"
    same "mail has its sender and recipients" '<boss@example.test> <ops@example.test> <skep@example.test>' \
        "$(grep -E '^(MAIL|RCPT)' "$outside/commands" | grep -o '<.*>' | sort -u | xargs)"
}

messages_go_on() {
    eventually 30 "the message that was owed is sent" grep 'node w2 is down' "$outside/tardy"
    says_not "the one that was announced is not sent again" '"Code":"node-down"[^}]*"Name":"w2"' cat "$outside/inbox"
}

page_serves() {
    m1 curl -sN -m 3 --noproxy '*' -H "Authorization: Bearer $(sed 's/.*=//' "$outside/kept/address")" http://127.0.0.1:8377/api/state |
        grep -q shop_db
}

access_holds() {
    check "an admin reads the audit log" as ann audit -n 1
    says "a viewer lists services" shop_db as vic service ls
    refuses "but does not read the audit log" "role viewer" as vic audit
    says "the second credential of a name works" shop_db as bob service ls
    refuses "its first one does not" revoked as bob-first service ls
    refuses "nor does that of a removed user" revoked as rex service ls
    same "a deployer sees her stack" 'blog_app blog_pages' \
        "$(m1 env SKEP_CREDENTIAL="$(cat "$outside/kept/dora/credential")" ctl service ls --format '{{.Name}}' | xargs)"
    check "her volume" as dora volume inspect blog_pages
    says "and her image" blog as dora image ls
    check "the current context is the admin's" laptop audit -n 1
    says "the other one lists nodes" w1 laptop --context look node ls
    refuses "as the viewer" "role viewer" laptop --context look audit
    same "the context names this cluster" "$(cat "$outside/kept/config/skep/contexts/prod/cluster-id")" "$(ctl info --format '{{.Swarm.Cluster.ID}}')"
    m1 setsid -f ctl ui --listen 127.0.0.1:8377 --address-file "$kept/address" >/dev/null 2>&1 </dev/null
    eventually 30 "the page has its former address" page_serves
}

# ---- what goes on from there ---------------------------------------------------------------------------

certificates_go_on() {
    local name
    for name in gone.test new.test; do check "$name gets addresses" lab acme dns "$name" m1 w1; done
    check "a service with both names" ctl service create -d --no-resolve-image --name new --https gone.test:80 --https new.test:80 \
        busybox:latest httpd -f -h /etc
    eventually 40 "the unused certificate is used again" trusting acme-root.pem answers 200 https://gone.test/passwd
    lab acme root >"$outside/kept/new-root.pem"
    eventually 40 "the stored account orders another" trusting new-root.pem answers 200 https://new.test/passwd
}

# backups_go_on STACK: that stack gets a further backup.
backups_go_on() {
    local dump
    check "a volume is damaged" inside files.1 sh -c 'rm -r /files/deep && echo spoiled >/files/text'
    check "and restored from the first backup" ctl backup restore --at "$(cat "$outside/kept/first-backup")" --volume files
    same "with all its files" "$(cat "$data/volume.txt")" "$(tree w1 files)"
    dump=$(stored_facts | sed -n 's/^snapshot \([^ ]*\) Type = "dump"/\1/p' | head -n 1)
    says "restic reads a dump" '^early$' lab exec client env RESTIC_PASSWORD="$password" \
        restic --no-cache --no-lock -r "$outside/repository" dump "$dump" /skep/dumps/shop_db
    check "the repository takes a further backup" ctl backup run "$1"
}

deployer_goes_on() {
    check "the deployer deploys the same project" \
        m1 env -C "$kept/blog" ctl --identity "$kept/dora" --host 10.77.0.11 compose up -d
    same "which makes no revision" 1 "$(ctl stack history blog --format '{{.Revision}}')"
    check "she publishes a granted port" as dora service update -d --no-resolve-image --publish-add 9005:80 blog_pages
    refuses "but no other" "port 9011" as dora service update -d --no-resolve-image --publish-add 9011:80 blog_pages
    same "the audit log has both" 'service update done service update refused' \
        "$(ctl audit --user dora --format '{{.Action}} {{.Result}}' | tail -n 2 | xargs)"
}

releases_go_on() {
    local revisions
    revisions=$(ctl stack history shop --format '{{.Revision}}')
    check "the same project is deployed" shop up -d
    same "which makes no revision" "$revisions" "$(ctl stack history shop --format '{{.Revision}}')"
    check "a service gets new containers" shop up -d --force-recreate cache
    eventually 30 "which keep their anonymous volumes" prints 'replica 2' inside shop_cache.2 cat /cache/name
    check "a scaled service is rolled back" ctl service rollback -d web
    eventually 40 "which undoes the release and keeps the scaling" prints 1 edition web.2
    check "a service with a paused update is scaled" ctl service scale -d stuck=2
    eventually 40 "the new replica gets the release that worked" prints good edition stuck.2
    same "the update stays paused" paused "$(ctl service inspect -f '{{.UpdateStatus.State}}' stuck)"
    same "an update still waits for a migration that was rolled back" 1 "$(edition app.1)"
    check "the migration is corrected" update --env-add CORRECTED=1 migrate
    eventually 40 "the update follows" prints 2 edition app.1
}

lost_waits() { ctl service ps --no-trunc --format '{{.Error}}' lost | grep "$1"; }

identities_hold() {
    local volume=$disks/w1/docker/volumes/lost
    eventually 30 "a service waits for its missing volume" lost_waits "removed from w1"
    check "another volume takes the name" lab docker w1 volume create lost
    echo other >"$volume/_data/row"
    check "the service gets a new task" update --force lost
    eventually 40 "which does not take that volume" lost_waits "replaced by another volume on w1"
    check "and does not run" runs 0 lost
    check "its own data returns" tar xf "$outside/kept/lost.tar" -C "$volume"
    eventually 60 "it runs on that" prints found inside lost.1 cat /lost/row
    check "a volume returns to the copy that a restore set aside" ctl volume failover -q --from "$(stored 'volume files Copies.1.ID')" files
    eventually 30 "and has its data" prints 'set aside' inside files.1 cat /files/text
}

has_clone() { ctl node ls --format '{{.Clones}}' | grep -F 10.77.0.101; }

worker_is_lost() {
    check "the worker is lost" lab kill w1
    eventually 80 "the database fails over to the standby copies, which lack the last rows" \
        prints $'early\nentry' inside shop_db.1 cat /data/rows /journal/entries
    check "the host returns with another machine ID" lab start w1
    eventually 30 "it is refused, because its node has had a clone" has_clone
    check "and the node stays down" node_is w1 Down
}
