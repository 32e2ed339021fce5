#!/bin/bash
# Runs on a host of the search, and prints a line "NUMBER NAME" for each thing that must not keep growing there.
set -u

for daemon in managerd agentd; do
    pid=$(pgrep -ox $daemon) || continue
    awk -v of="of $daemon" '$1 == "RssAnon:" { print $2, "KiB in the memory", of } $1 == "Threads:" { print $2, "threads", of }' "/proc/$pid/status"
    echo "$(find "/proc/$pid/fd" -mindepth 1 | wc -l) open files of $daemon"
done
for kind in container image volume network; do
    all=()
    [ $kind != container ] || all=(-a)
    echo "$(timeout 20 docker $kind ls -q "${all[@]}" | sort -u | wc -l) ${kind}s in an engine"
done
for folder in /var/lib/skep /var/lib/docker/skep-copies /run/skep; do
    echo "$(find $folder -maxdepth 3 ! -path '*/kept-logs/*' 2>/dev/null | wc -l) files near the top of $folder"
done
echo "$(find /var/lib/skep/kept-logs -type f 2>/dev/null | wc -l) files of kept logs"
echo "$(ip -o link | wc -l) network interfaces"
echo "$(wc -l </proc/mounts) mounts"
