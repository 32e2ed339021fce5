#!/bin/bash
# What 0.3.0 wrote opens whole and works (test/data/v3).
# volume.tar is an archive of `ctl volume backup`, and volume.txt is what tree() printed of its volume.
# lab: own
# seconds: 150
# shellcheck disable=SC2016,SC2317
. "$(dirname "$0")/lib/test.sh"
. "$here/lib/released.sh"
trap 'lab down 2>/dev/null' EXIT
data=$here/../data/v3
object_name='(.ID // .Id)[:12]'

# All that is there, one fact per line. Needs Docker's API on m1.
# shellcheck disable=SC2046 # lists of ids
facts() {
    local s row_name='.Revision // .ID'
    {
        ctl info --format '[{{json .Swarm.Cluster}}]' | flat cluster
        echo "cluster worker token = $(ctl swarm join-token -q worker)"
        ctl user ls --format 'user {{.Name}} = {{.Access}} until {{.ExpiresAt}}'
        rows token "$row_name" ctl token ls
        rows login "$row_name" ctl registry ls
        rows image "$row_name" ctl image ls --no-trunc
        ctl node inspect $(ctl node ls -q) | flat node
        ctl service inspect $(ctl service ls -q) | flat service
        m1 curl -sSm 20 --unix-socket /run/skep/docker.sock http://docker/v1.41/services/sent | flat sent
        ctl network inspect $(ctl network ls -q --filter driver=overlay) | flat network
        ctl secret inspect $(ctl secret ls -q) db-password@1 | flat secret
        ctl config inspect $(ctl config ls -q) page@1 | flat config
        rows secret-version "$row_name" ctl secret versions db-password
        rows config-version "$row_name" ctl config versions page
        ctl volume inspect $(ctl volume ls -q) | flat volume
        for s in web trial app report shop_site; do rows "history $s" "$row_name" ctl service history "$s"; done
        rows 'history shop' "$row_name" ctl stack history shop
        ctl inspect $(ctl service ps -q report migrate) | flat task # tasks that have ended stay
    } | LC_ALL=C sort
}
changing='^$'
[ "$(date +%Y%m)" -lt 202712 ] || changing=' DrainDeadline = ' # The stored deadline has passed by then.
all_run() { [ "$(lab containers | wc -l)" -ge 16 ] && runs 16 web trial db files slots app beside old device fixed own shop_site; }
serves() { lab exec client curl -sm 3 "http://10.77.0.11:$1/" | grep -x "$2"; }
editions() { [ "$(for i in 1 2 3; do inside "trial.$i" sh -c 'echo $EDITION'; done | sort | xargs)" = "$1" ]; }

check "two hosts" lab up -m 1 -w 1 || { finish; exit; }
disks=$(lab_disks)
check "m1 has the cluster's image" lab docker m1 load -q < <(tar xzOf "$data/data.tar.gz" m1/etc-skep/kept/own.tar)
check "they stop" lab stop m1 w1
check "and get the disks of 0.3.0" unpack_disks
check "they start" lab start m1 w1
check "as a cluster of their own" m1 ctl swarm init --force-new-cluster --advertise-addr 10.77.0.11
eventually 120 "all tasks run" all_run
check "Docker's API" start_api m1
check "all $(stored_facts | wc -l) facts hold" facts_hold "$changing"
eventually 30 "the newest feature level" newest_level
same "the cluster's settings" 3 "$(ctl info | grep -cE '^ *(Strategy: binpack|Fast Failover: false|Volume Policy: wait)$')"

same "the current version of a secret" swordfish-2 "$(inside app.1 cat /run/secrets/db-password)"
same "pinned versions" "swordfish-1first page" "$(inside old.1 cat /run/secrets/db-password /page)"
eventually 20 "a published port" serves 8080 'page of v3'
eventually 20 "a shared network namespace" inside beside.1 /bin/wget -qO- -T 3 http://127.0.0.1/
eventually 20 "a fixed address" inside app.1 /bin/wget -qO- -T 3 http://10.91.0.200/passwd
eventually 20 "a packed folder" serves 8081 'second shop'
same "a claimed volume" $'early\nlate' "$(inside db.1 cat /data/rows)"
check "an update awaits promotion" editions 'new old old'
check "stopped and waiting services do not run" runs 0 paused waiter migrate
check "a user's certificate" m1 curl -fsm 10 --cacert $kept/ann/ca.pem --cert $kept/ann/cert.pem --key $kept/ann/key.pem \
    https://10.77.0.11:2376/services

check "the volume's archive is restored" m1 ctl volume restore again - --node w1 <"$data/volume.tar"
same "with all its files" "$(cat "$data/volume.txt")" "$(tree w1 again)"
same "and its label" v3 "$(lab docker w1 volume inspect -f '{{.Labels.of}}' again)"
check "a volume moves back onto the copy that it left" m1 ctl volume move files m1
same "with all its files" "$(cat "$data/volume.txt")" "$(tree m1 files)"
check "the project rolls back" m1 ctl stack rollback --to 1 shop
eventually 60 "to its first folder" serves 8081 'first shop'
eventually 30 "the update is promoted" ctl service promote -d trial
eventually 60 "and completes" editions 'new new new'

check "the worker is lost" lab kill w1
check "the manager's daemons stop" eval "lab stop m1 agentd && lab stop m1 managerd"
check "only the backup is left" m1 sh -c 'rm -rf /var/lib/skep/* && cat >/run/backup' <"$data/backup"
says "it is restored" restored m1 managerd restore /run/backup --advertise 10.77.0.11:2377
check "the manager starts on it" lab start m1 managerd
eventually 20 "and leads" has_leader
former=$(stored_facts | sed -n 's/^node \([^ ]*\) Description.Hostname = "m1"$/\1/p')
check "all facts hold, except that m1 is another node" facts_hold "$changing|^node $former |^volume .*NodeID = \"$former|^image .* Nodes = "
finish
