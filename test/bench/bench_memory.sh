#!/bin/bash
# The memory of idle daemons, a minute after three managers have formed a cluster. Prints the largest value of the hosts.
# Own memory is anonymous; resident memory adds the pages of the program and its libraries. Goal: own <= 12 and 8 MiB.
set -u
cd "$(dirname "$0")/../.." || exit 1
export SKEP_LAB_DIR=${SKEP_LAB_DIR:-/run/skep-bench}
lab=test/cluster/lab
trap '$lab down' EXIT
$lab up -m 3 -w 0 || exit 1
sleep 60
for daemon in managerd agentd; do
    for host in m1 m2 m3; do
        $lab exec "$host" sh -c "cat /proc/\$(pgrep -o -x $daemon)/status"
    done | awk -v daemon="$daemon" '
        $1 == "RssAnon:" && $2 > own { own = $2 }
        $1 == "VmRSS:" && $2 > resident { resident = $2 }
        END { printf "idle %s: own %.1f MiB, resident %.1f MiB\n", daemon, own / 1024, resident / 1024 }'
done
