#!/bin/bash
# Names follow the hosts at the stand-ins of five providers, and a name behind Cloudflare's proxy stays there.
# lab: -m 1 -w 1 --acme
# seconds: 260
# shellcheck disable=SC2317 # the conditions are called by name
. "$(dirname "$0")/lib/test.sh"
. "$here/lib/https.sh"
files=$(mktemp -d -p /tmp)
trap 'rm -rf "$files"' EXIT
M1=10.77.0.11 W1=10.77.0.101 BARE=example.com ANY='*.example.com'

route() { ctl service create --detach --no-resolve-image --name "$1" --replicas 0 --https "$2:80" busybox; }
configure() { ctl dns configure --provider "$1" --env-file "$files/$1.env" --zone example.com "${@:2}"; }
records() { jq -r --arg n "$1" ".[] | select(.name == \$n and (.type | test(\"^A\"))) | $2" "$files/zone.json" | sort -V | xargs; }
points_at() { records "$1" .content | tee /dev/stderr | grep -qxF "${*:2}"; }
both_point_at() { points_at $BARE "$@" && points_at "$ANY" "$@"; }
dns_is() { ctl route ls --format '{{.Route}} {{.DNS}} {{.DNSDetail}}' | tee /dev/stderr | grep "^$1 $2" >/dev/null; }
node() { ctl node update "${@:2}" "$1" >/dev/null; }
everything() {
    ctl dns configure && ctl audit && ctl route ls --format json && lab logs m1 managerd
    ctl status --format json || :
}

check "the stand-ins" lab acme providers "$files" || finish
lexicon=$(command -v lexicon) && lab exec m1 mount --bind /dev/null "$lexicon"
jq -n "[\"$M1\", \"$W1\"] | map({name: \"$BARE\", type: \"A\", content: ., ttl: 1, proxied: true, comment: .})" >"$files/zone.json"
node m1 --label-add public-address=$M1
node w1 --label-add public-address=$W1

refuses "other providers need lexicon" 'lexicon is not installed' configure gandi
says_not "Cloudflare does not" Warning configure cloudflare
route bare $BARE >/dev/null
route any "$ANY" >/dev/null
eventually 30 "records that were made by hand are foreign" dns_is $BARE foreign
check "until they are taken over" ctl dns configure --take-over
eventually 90 "a name whose proxy passes no challenge on gets its certificate" route_is $BARE ready
eventually 60 "beside its wildcard" route_is "\\$ANY" ready
says_not "no TXT record is left" TXT cat "$files/zone.json"
says_not "nothing asks for lexicon" lexicon sh -c 'lab ctl status || :'
for step in "w1 $M1" "m1 $W1"; do
    node "${step% *}" --availability drain
    eventually 60 "${step% *} leaves" both_point_at "${step#* }"
    check "a new leader" eval 'lab stop m1 managerd && lab start m1 managerd && lab settle'
    node "${step% *}" --availability active
    eventually 60 "and it returns" both_point_at $M1 $W1
done
says "each record has its comment" "^$M1 $W1$" records $BARE .comment
node m1 --label-add public-address=192.0.2.11,2001:db8::11
node w1 --label-add public-address=none
eventually 60 "all addresses are replaced" both_point_at 192.0.2.11 2001:db8::11
says "and proxied" '^true true$' records $BARE .proxied
says_not "as each record was from its start" "\"name\":\"$BARE\".*\"proxied\":false" cat "$files/requests"

echo '{"limit": [0, 15]}' >"$files/faults.json"
node m1 --label-add public-address=$M1
eventually 30 "a rate limit is named" dns_is "[*.]*$BARE" 'failed.*rate limit'
rm "$files/faults.json"
eventually 60 "and passes" both_point_at $M1

number=20
for provider in hetzner digitalocean gandi route53; do
    if [ $provider = gandi ]; then
        { [ -n "$lexicon" ] && /usr/bin/python3 -c 'import boto3'; } || { skip "the others need lexicon and python3-boto3" && break; }
        lab exec m1 umount "$lexicon"
    fi
    says_not "$provider passes its trial" 'failed|cannot' configure $provider
    node w1 --label-add public-address=192.0.2.$((++number))
    eventually 90 "a host's address changes at the bare domain and the wildcard" both_point_at $M1 192.0.2.$number
done
says_not "nothing shows the token" s3cr3t everything
finish
