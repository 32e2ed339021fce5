#!/bin/bash
# The shipped hooks cope with what the stand-in of their providers does, and Hetzner's own client understands that stand-in.
# A call that hangs is ended when it is superseded.
# lab: -m 1 -w 1
# seconds: 170
# shellcheck disable=SC2317 # the conditions are called by name
. "$(dirname "$0")/lib/test.sh"
V4=203.0.113.10 V6=2001:db8:f::1 HOOKS=/etc/skep/floating-hooks

hook() { lab exec client "$here/../../deploy/skep_floating.py" "$provider" "$HOOKS/$provider.token" "$@"; }
cloud_has() { lab cloud | tee /dev/stderr | grep -qE "$1"; }
given() { lab cloud "$@" >/dev/null; }
hcloud() { lab exec client env HCLOUD_ENDPOINT=http://10.77.0.1:8900/v1 HCLOUD_TOKEN=lab "$(type -P hcloud)" "$@"; }

check "the stand-in starts" lab cloud up || finish
for provider in hetzner digitalocean; do
    check "$provider: the token works" hook
    check "a server is found by its private address" hook $V4 w1 10.77.0.101
    check "or by its public one, for IPv6" hook $V6 w1 192.0.2.57
    check "and has both when the hook ends" cloud_has '"srv-w1", "srv-w1"., "running": 0'
    before=$(lab cloud)
    check "a repeated call succeeds" hook $V4 w1 10.77.0.101
    same "without an action" "$before" "$(lab cloud)"
    given limited=1 locked=1
    check "a name is enough, and a rate limit and a lock are waited out" hook $V6 SRV-m1.example.com 100.64.0.1
    refuses "an unknown server is named" "no .* or the name w9" hook $V4 w9 10.77.0.109
    refuses "of two servers, none is guessed" "2 .* or the name other1" hook $V4 other1 10.77.0.11
    refuses "an unknown address is named" 203.0.113.99 hook 203.0.113.99 m1 10.77.0.11
    given fail=1
    refuses "an accepted action that fails is a failure" "action [0-9]+ has failed" hook $V4 m1 10.77.0.11
    given unpaid=1
    refuses "a refusal has the provider's words" "unpaid bill .HTTP 403" hook $V4 m1 10.77.0.11
    given unpaid=0 seconds=8
    hook $V4 m1 10.77.0.11 >/dev/null 2>&1 &
    eventually 10 "a slow move begins" cloud_has '"running": 1'
    check "its hook is killed" lab exec client sh -c "kill \$(pgrep -f '^/usr/bin/python3 .*skep_floating')"
    given seconds=1
    check "the present holder is asked for again" hook $V4 w1 10.77.0.101
    check "and has the address after that move" cloud_has '"srv-w1", "srv-m1"., "running": 0'
    check "it moves on" hook $V4 m1 10.77.0.11
    lab exec client sed -i 1s/lab/wrong/ "$HOOKS/$provider.token"
    refuses "a wrong token names its file" "HTTP 401.; check $HOOKS" hook
    lab exec client sed -i 1s/^/TOKEN=/ "$HOOKS/$provider.token"
    refuses "so does another format" "the API token alone" hook
    lab exec client chmod 644 "$HOOKS/$provider.token"
    refuses "and a file that others can read" "chmod 600" hook
done

lab exec m1 sh -c "cd $HOOKS && printf '#!/bin/sh\ntouch /run/hangs; sleep 999\n' >hangs && chmod 700 hangs"
check "a hook that hangs" ctl cluster update --floating-address $V4 --floating-hook hangs
eventually 30 "is called" lab exec m1 test -e /run/hangs
check "another takes its place" ctl cluster update --floating-hook hetzner
eventually 90 "and need not wait for its end" cloud_has '"srv-w1", "srv-m1"'
check "the address is given up" ctl cluster update --floating-address ''

lab exec m1 "$here/../../deploy/skep_floating.py" hetzner $HOOKS/hetzner.token $V4 m1 10.77.0.11

type -P hcloud >/dev/null || { skip "hcloud is not installed; Debian's package is hcloud-cli" && finish; }
says "hcloud lists the servers of all pages" 'srv-w1 +192.0.2.57' hcloud server list -o columns=name,ipv4
says "and sees the hook's work" '2001:db8:f::/64 +srv-m1' hcloud floating-ip list -o columns=ip,server
check "it moves an address" hcloud floating-ip assign ip1 srv-w1
check "and has waited for that" cloud_has '"srv-w1", "srv-m1"'
given fail=1
refuses "it understands a failed action" "the router says no" hcloud floating-ip assign ip1 srv-m1
given unpaid=1
refuses "and a refusal" "unpaid bill .forbidden" hcloud floating-ip assign ip1 srv-m1
finish
