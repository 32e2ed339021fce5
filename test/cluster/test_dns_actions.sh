#!/bin/bash
# At a Hetzner with its recorded delays, the trial warns of nothing, and ten names leave a host together.
# At Cloudflare, the same names leave room in a small zone.
# lab: -m 1 -w 1 --acme
# seconds: 240
# shellcheck disable=SC2317 # the conditions are called by name
. "$(dirname "$0")/lib/test.sh"
files=$(mktemp -d -p /tmp)
trap 'rm -rf "$files"' EXIT

configure() { ctl dns configure --provider "$1" --env-file "$files/$1.env" --zone example.com; }
faults() { echo "$1" >"$files/new" && mv "$files/new" "$files/faults.json"; }
has_records() { [ "$(jq '[.[] | select(.type | test("^A"))] | length' "$files/zone.json")" = "$1" ]; }
all_kept() { [ "$(ctl route ls --format '{{.DNS}}' | sort -u)" = kept ]; }
begun_together() { sed '\|/zones/actions/|q' "$files/requests" | grep -c '^201 POST.*remove_records'; }
is_noticed() { { ctl status --format json || :; } | grep dns-zone-full >/dev/null; }

check "the stand-ins" lab acme providers "$files" || finish
check "m1 has two addresses" ctl node update --label-add public-address=192.0.2.1,2001:db8::1 m1
check "and so has w1" ctl node update --label-add public-address=192.0.2.2,2001:db8::2 w1
says_not "the trial warns of nothing" Warning configure hetzner
routes=()
for n in {1..10}; do routes+=(--https "web$n.example.com:80"); done
check "ten routes" ctl service create --detach --no-resolve-image --name web --replicas 0 "${routes[@]}" busybox
eventually 180 "get their records" has_records 40
eventually 60 "and are kept" all_kept

# The first records have used the burst of requests up, and a new leader has a new one.
check "a new leader" eval 'lab stop m1 managerd && lab start m1 managerd && lab settle'
faults "{\"latency\": ${DNS_LATENCY:-0}}"
: >"$files/requests"
began=$SECONDS
check "a host is drained" ctl node update --availability drain w1
eventually 120 "the names leave it" has_records 20
echo "that took $((SECONDS - began)) s"
eventually 60 "and are kept" all_kept
echo "and $(grep -c . "$files/requests") requests"
same "all actions had begun before the first was asked about" 20 "$(begun_together)"
says_not "nothing was refused" '^4' cat "$files/requests"

faults '{"quota": 55}'
check "Cloudflare has the zone" configure cloudflare
check "the host returns" ctl node update --availability active w1
eventually 90 "a notice says that names get only some hosts" is_noticed
check "and the zone has its room" has_records 20
check "the names are kept" all_kept
finish
