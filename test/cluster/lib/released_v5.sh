# Opens what 0.5.0 wrote (test/data/v5), and states what must work then. Sourced after test.sh by test_released_v5*.sh.
# The repository has two backups, which both lack /opt/loose. Between them the password changed, the volume `notes` was emptied,
# the shop got the row "late", and the project `wiki` went down. The routes' certificates become due in August 2033.
. "$here/lib/released.sh"
. "$here/lib/https.sh"
data=$here/../data/v5
floating=10.77.0.50 next_floating=10.77.0.51 name_server=10.77.0.200

# The shop was deployed from a machine that is no node, so the cluster stores its folder and its file.
shop() { compose_as ann shop "$@"; }
restore_first() { m1 ctl backup restore --at "$(cat "$outside/kept/first-backup")" "$@"; }
has_lexicon() { command -v lexicon >/dev/null; }
# An expired user is kept for at least a year.
dora_is_kept() { [ "$(date +%Y%m)" -lt 202712 ]; }

# ---- opening -------------------------------------------------------------------------------------------

# record NAME: prints the TTL and the address of its A records.
record() { lab exec client knotc -c "$outside/knot.conf" zone-read example.com "$1" A | awk '{ print $3, $5 }'; }

# empty_hosts: starts a new lab with the cluster's surroundings, which are the repository and the name server.
empty_hosts() {
    new_lab
    has_lexicon || { skip "the DNS records need lexicon; Debian 13 has no package of it" && return; }
    cat >"$outside/knot.conf" <<CONF
server:
  listen: $name_server@53
  rundir: $outside
database:
  storage: $outside
key:
  - id: skep
    algorithm: hmac-sha256
    secret: a2V5LW9mLXY1LWtleS1vZi12NS1rZXktb2YtdjUta2U=
acl:
  - id: update
    key: skep
    action: update
zone:
  - domain: example.com
    file: $outside/kept/zone
    acl: update
CONF
    lab exec client setsid -f knotd -c "$outside/knot.conf" >"$outside/knot.log" 2>&1 </dev/null
    eventually 30 "Knot serves the zone" prints "300 $name_server" record ns || finish
}

place_folders() { m1 tar xf "$kept/folders.tar" -C /opt; }

# Until the agents have looked, the tasks count as running, as they did on the old disks. So each must answer too.
all_run() {
    local task
    [ "$(lab containers | wc -l)" -ge 7 ] && runs 7 shop_{web,db} ring_{a,b} notes media || return
    for task in shop_web.{1,2} {shop_db,ring_a,ring_b,notes,media}.1; do inside "$task" true || return; done
}

# ---- facts ---------------------------------------------------------------------------------------------

# identity TASK: prints the hostname and the address that its container sees.
identity() { inside "$1" sh -c 'echo $(hostname) $(hostname -i)'; }
stored_identity() { stored_facts | sed -n "s/^replica $1 = //p"; }

facts() {
    local name
    cluster_facts shop ring wiki notes
    ctl info --format json | jq -r '.Swarm.Cluster.FloatingAddresses[]? | "floating Address = \(.Address)"'
    for name in shop_web.{1,2} shop_db.1 ring_{a,b}.1; do echo "replica $name = $(identity "$name")"; done
    [ -d "$disks/m1/etc-skep/kept" ] || return 0
    ctl config inspect shop.mounts wiki.mounts | flat config
    rows context .Name laptop context ls
}

dora_is_kept || changing+='|^user dora '

# ---- what is there -------------------------------------------------------------------------------------

# who COMMAND...: gives `request` or `answers` the page that prints its task's hostname, the stripped prefix and the password.
# The lab's certificate authority is a new one, so only the stored certificate leads to the kept root.
who() { "$@" --connect-to "::$floating:" --cacert "$outside/kept/acme-root.pem" https://shop.example.com/app/cgi-bin/who; }
visit() { who request -f -m 10 -u keeper:swordfish "$@"; }
six_visits() { for _ in {1..6}; do visit "$@" || echo failed; done | sort -u; }
both_answer() { [ "$(six_visits | grep -vc failed)" -eq 2 ]; }

route_serves() {
    local answer
    eventually 60 "the route is ready" route_is shop.example.com/app ready
    eventually 60 "the floating address serves it with the stored certificate" visit || return
    eventually 30 "from both replicas" both_answer
    answer=$(visit -c "$outside/cookies" -D "$outside/headers")
    same "the prefix is stripped, and the password is hidden" '/app hidden' "${answer#* }"
    check "the response has its header" grep -i '^x-made-by: v5' "$outside/headers"
    same "the session is sticky" "$answer" "$(six_visits -b "$outside/cookies")"
    check "the route asks for the password" who answers 401
    eventually 30 "the floating address's hook is called" m1 grep "^$floating " /run/floating-calls
}

member_data() { inside "ring_$1.1" sh -c 'cat /data/$(hostname)'; }
members_find_data() { prints 'member a' member_data a && prints 'member b' member_data b; }
notes_are_whole() { prints "$(seq 5000)" inside notes.1 cat /notes/numbers; }

# data_is_there ROWS: the shop's database has these rows.
data_is_there() {
    check "the members of ring find their data by their hostnames" members_find_data
    check "the same shop is deployed" shop up -d
    same "which leaves the stored folder and file alone" "$1 colour=blue" "$(inside shop_db.1 cat /data/rows /settings | xargs)"
    same "a single service has its folder" picture "$(inside media.1 cat /media/first)"
    check "wiki is deployed from another checkout" m1 env -C "$outside/kept/wiki" ctl compose up -d
    same "and finds its folder" 'page of v5' "$(inside wiki_app.1 cat /pages/first)"
}

# ---- what goes on from there ---------------------------------------------------------------------------

expired_user_returns() {
    dora_is_kept || return 0
    check "an expired deployer is renewed" m1 ctl user renew -o "$outside/dora" dora
    says "with her grants" '^dora valid blog 8081$' ctl user ls --format '{{.Name}} {{.Status}} {{.Stacks}} {{.Ports}}'
}

# The records follow after a while, so a test calls records_follow last.
address_changes() {
    ! has_lexicon || check "the stored DNS key works" ctl dns configure --take-over
    check "the floating address changes" ctl cluster update --floating-address "$next_floating"
}

records_follow() {
    has_lexicon || return 0
    eventually 90 "the route's record follows, with the stored TTL" prints "77 $next_floating" record shop
    same "a foreign record stays" "300 $name_server" "$(record mail)"
}
