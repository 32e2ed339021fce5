#!/bin/bash
# A floating address passes over hosts that are excluded, that the provider refuses or that fail its visitors, and steps back once.
# lab: -m 1 -w 3
# seconds: 80
# shellcheck disable=SC2317 # the conditions are called by name
. "$(dirname "$0")/lib/test.sh"
. "$here/lib/https.sh"
files=$(mktemp -d -p /tmp)
trap 'rm -rf "$files"' EXIT
V4=203.0.113.10 HOOKS=/etc/skep/floating-hooks

cat >"$files/hook" <<HOOK
#!/bin/sh
echo "\$2" >>$files/calls
[ "\$2" != w2 ] || exit 69
exec $here/../../deploy/skep_floating.py hetzner $HOOKS/hetzner.token "\$@"
HOOK
calls() { uniq "$files/calls" | xargs; }
calls_are() { calls | tee /dev/stderr | grep -qxE "$1"; }
# serves COUNT: so many of the visitors' latest requests were served in a row.
serves() { [ "$(tail -n "$1" "$files/answers" | grep -c 200)" -eq "$1" ]; }

self_signed site.test "$files/site"
cat "$files"/site.{key,crt} | ctl secret create site - >/dev/null
check "a site on m1" web web 1 --constraint node.hostname==m1 --https site.test:80 --https-certificate site
check "a provider" lab cloud up
check "whose hook refuses w2" lab exec m1 install "$files/hook" $HOOKS/cloud
check "w3 loses the tasks' answers, but no probe" lab exec w3 nft 'add table ip fault
    add chain ip fault in { type filter hook input priority 0; }; add rule ip fault in udp dport 4789 @th,312,8 6 @th,400,16 80 drop'
for host in m1 w2 w3; do ctl node update --label-add floating-address=none $host >/dev/null; done
eventually 30 "each host has its proxy" all_serve '10.77.0.11 10.77.0.101 10.77.0.102' -k https://site.test/
check "a floating address" ctl cluster update --floating-address $V4 --floating-hook cloud
# shellcheck disable=SC2016 # the client expands it
lab exec client sh -c 'while [ -d "$0" ] && sleep 0.5; do
    curl -sk -m 20 --noproxy "*" -o /dev/null -w "%{http_code}\n" --connect-to "::$1:" https://site.test/ & done' "$files" $V4 >>"$files/answers" &
eventually 30 "serves" serves 30 || finish
same "at the only host without the label" w1 "$(calls)"

check "w2 may have it" ctl node update --label-rm floating-address w2
check "and then w3" ctl node update --label-rm floating-address --availability pause w3
check "w1 is drained" ctl node update --availability drain w1
eventually 60 "the address tries both, and steps back" calls_are 'w1 w2 w3 w1'
for text in "w2 was refused by the provider" "w3 failed more requests" "ctl cluster update --floating-address $V4"; do
    eventually 10 "status says: $text" sh -c "lab ctl status --details | tr -s ' \n' ' ' | tee /dev/stderr | grep -F \"$text\""
done
: >"$files/answers"
eventually 60 "the visitors are served for longer than a look takes" serves 50
same "and the address has stayed" 'w1 w2 w3 w1' "$(calls)"

check "w3 is repaired" lab exec w3 nft delete table ip fault
check "that command" ctl cluster update --floating-address $V4
eventually 30 "tries them again" calls_are 'w1 w2 w3 w1( w2)? w3'
eventually 60 "and w3 gets the address" sh -c "lab ctl status | tee /dev/stderr | grep '$V4 is held by w3'"
check "and serves" all_serve $V4 -k https://site.test/
finish
