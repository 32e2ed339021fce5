#!/bin/bash
# Runs on a host of the lab, and gives its volumes a small disk of their own that can fill.
#   fill.sh begin|end                   while the agent is stopped, and no container uses a volume
#   fill.sh burst|grow|delete VOLUME
#   fill.sh free|users                  prints the free megabytes, or the containers that use a volume
set -eu
volumes=/var/lib/docker/volumes files=/var/lib/docker/volumes/${2:-}/_data/filler aside=/run/fill

# The engine keeps its own files in that folder open, so only the volumes move.
copy_volumes() { find "$1" -mindepth 1 -maxdepth 1 -type d -exec cp -a -t "$2" {} +; }
free_megabytes() { df -m --output=avail $volumes | tail -n 1; }

case $1 in
begin)
    mkdir -p $aside /etc/skep
    mount -t tmpfs -o "size=$(($(du -sm $volumes | cut -f1) + 500))m" fill $aside
    copy_volumes $volumes $aside
    mount --bind $aside $volumes
    echo 'forecast-hour 1s' >>/etc/skep/agentd.conf
    ;;
end)
    umount $volumes
    find $volumes -mindepth 1 -maxdepth 1 -type d -exec rm -r {} +
    copy_volumes $aside $volumes
    umount $aside
    sed -i /^forecast-hour/d /etc/skep/agentd.conf
    rm /var/lib/skep/disk-history-*
    ;;
burst) # A restore stays, and a build nearly fills the disk for two hours.
    head -c 100M /dev/zero >"$files.restore"
    head -c "$(($(free_megabytes) - 70))M" /dev/zero >"$files.build" # A database takes more room while it runs.
    sleep 2
    rm "$files.build"
    ;;
grow) # The disk would be full in about a week.
    : >"$files.log"
    # shellcheck disable=SC2016 # the inner shell expands it
    setsid sh -c 'exec >>"$0"; while [ -e "$0" ]; do head -c 600K /dev/zero; sleep 0.25; done' "$files.log" \
        </dev/null >/dev/null 2>&1 &
    ;;
delete) rm "$files".* ;;
free) free_megabytes ;;
users) docker volume ls -q | sed 's/^/--filter=volume=/' | xargs -r docker ps -q ;;
esac
