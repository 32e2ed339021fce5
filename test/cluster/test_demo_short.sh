#!/bin/bash
# The short demo holds what it shows, and its advice for a kept cluster works. Where no lab can run, it says so at once.
# lab: own
# seconds: 120
# failover: yes
. "$(dirname "$0")/lib/test.sh"
demo=$here/demo.sh

refuses "the demo refuses a container without privileges" 'forbids namespaces' setpriv --bounding-set -sys_admin "$demo" --build
refuses "it refuses a machine without cgroups" 'no writable cgroups' \
    unshare --mount sh -c 'mount -t tmpfs none /sys/fs/cgroup && exec "$0" --build' "$demo"

story=$(env -u FULL "$demo" --keep 2>&1)
says "every step holds" '^demo: done, all 9 steps held' echo "$story" || finish
says "the page opens" '<title>' curl -fsSL -m 30 --noproxy '*' -b '' "$(sed -n 's/^Open \(http[^ ]*\) .*/\1/p' <<<"$story")"
eventually 20 "the shop answers by its name" lab exec client curl -fsS -m 10 https://shop.example.com/orders
refuses "a second demo says how to end the first" 'lab down' "$demo"
check "it has left the kept cluster alone" all_ready 3
finish
