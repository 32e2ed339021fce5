# Opens what 0.6.0 wrote (test/data/v6), and states what must work then. Sourced after test.sh by test_released_v6*.sh.
# The projects `shop` and `blog` are protected. The shop's release that answers with 201 passed, and one with 500 was taken back.
# After the only backup, both got the row "late", the volume `notes` was emptied, and the blog went down with its volumes and its
# DNS record. The host w2 was lost while it was unfit. The certificates last until January 2037.
. "$here/lib/released.sh"
. "$here/lib/https.sh"
data=$here/../data/v6

ctl() { m1 env "${clock[@]}" ctl "$@"; }
shop() { compose_as ann shop "$@"; }
since_start() { "$@" --since "$(<"$outside/kept/began")"; }
answer_with() { sed -i -E "s/STATUS: \"[0-9]+\"/STATUS: \"$1\"/" "$outside/kept/shop/compose.yaml"; }

empty_hosts() {
    new_lab
    install -Dt "$outside/dns" "$outside/kept/zone.json"
    check "a stand-in for Cloudflare" lab acme providers "$outside/dns" || finish
}

all_run() {
    local task
    for task in shop_web shop_db notes; do runs 1 "$task" && inside "$task.1" true || return; done
}

# Deleted data lasts a day, kept logs a week, and the timeline 30 days. Skep's programs therefore start a minute after the data
# was made, while the engines and the proxy keep the true time.
set_clock_back() {
    local daemon
    clock=("LD_PRELOAD=$(echo /usr/lib/*/faketime/libfaketimeMT.so.1)" FAKETIME_DONT_FAKE_MONOTONIC=1 FAKETIME_FORCE_MONOTONIC_FIX=0
        "FAKETIME=$(printf %+d $(($(<"$outside/kept/ended") + 60 - EPOCHSECONDS)))" NO_FAKE_STAT=1 ASAN_OPTIONS=verify_asan_link_order=0)
    for daemon in managerd agentd; do
        printf '#!/bin/sh\nexec env %s "%s" "$@"\n' "${clock[*]}" "${SKEP_BUILD:-$here/../../build/release}/$daemon" |
            install -D /dev/stdin "$outside/clock/$daemon"
    done
    export SKEP_BUILD_m1=$outside/clock SKEP_BUILD_w1=$outside/clock
}

restart_at_true_time() {
    clock=() && unset SKEP_BUILD_{m1,w1}
    check "the daemons restart at the true time" sh -ec 'lab stop w1 agentd; lab stop m1 agentd; lab stop m1 managerd
        lab stop w1 managerd; lab start m1 w1; lab settle' || finish
}

facts() {
    local name
    cluster_facts shop blog notes
    ctl config inspect shop.mounts | flat config
    ctl volume inspect blog_posts | flat volume
    rows protected .Name ctl stack ls --protected
    rows deleted .Name ctl volume ls --deleted
    since_start ctl status --format json | jq -r '.Timeline | (.Traffic[] | "traffic \(.At) \(.Stack) = \(.Failed) of \(.Requests)"),
        (.Entries[] | "\(.StartedAt) \(.Code) \(.Name)" as $id | to_entries[] | "timeline \($id) \(.key) = \(.value | tojson)")'
    for name in shop_web blog_app hungry; do
        since_start ctl service logs --raw --timestamps "$name" 2>&1 | sed -nE "s/^([0-9T:.-]+Z) (v6 .*)/log $name \1 = \2/p"
    done
}

# The lab's certificate authority is a new one, so only the stored certificate leads to the kept root.
to_shop() { "$@" --connect-to ::10.77.0.11: --cacert "$outside/kept/acme-root.pem"; }
shop_serves() { to_shop answers 201 https://shop.example.com/; }

# data_is_there ROWS: both projects have these rows.
data_is_there() {
    eventually 60 "the shop serves its good release with the stored certificate" shop_serves
    eventually 60 "the blog has a named and an anonymous volume" prints "$1"$'\ndraft of v6' inside blog_app.1 cat /posts/first /drafts/first
    same "the shop has its rows and its stored file" "$1"$'\ncolour=blue' "$(inside shop_db.1 cat /data/rows /settings)"
    check "and a link whose target is not UTF-8" prints $'caf\351' inside shop_db.1 readlink /data/link
    says "the blog's log has a limit" max-size lab docker w1 inspect "$(lab docker w1 ps -qf name=blog_app)"
    refuses "the shop is protected" --yes shop down
    refuses "so is the blog" --yes compose_as ann blog down
}

record() { jq -r ".[] | select(.name == \"$1.example.com\" and .type == \"A\") | \"\(.content) \(.proxied == true)\"" "$outside/dns/zone.json"; }

records_follow() {
    eventually 90 "the blog's new record is behind the proxy again" prints '10.77.0.11 true' record blog
    same "the shop's is not" '10.77.0.11 false' "$(record shop)"
}
