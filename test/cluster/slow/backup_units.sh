#!/bin/bash
# Backups to a folder and through SFTP work inside the sandboxes of the daemons' units, and configure survives crashes.
# RESTIC may name another version of restic.
# lab: own
# seconds: 600
. "$(dirname "$0")/../lib/test.sh"
raise_session_priority
. "$here/lib/machines.sh"
. "$here/lib/image.sh"
SKEP_BUILD=${SKEP_BUILD:-$here/../../build/release}
MACHINES=$(mktemp -d -p /run)
LAB=$MACHINES
trap '[ "$failed" -eq 0 ] || on m1 "journalctl -n 30 -u skep-\*"; machines_down' EXIT

start_cluster() {
    make -s -C "$here/../.." install PREFIX=/usr DESTDIR="$MACHINES/m1/root" &&
        cp "${RESTIC:-/usr/bin/restic}" "$MACHINES/m1/root/usr/bin/restic" && on m1 sh -e <<'SCRIPT'
systemctl daemon-reload
systemctl start skep-managerd skep-agentd
ctl swarm init --advertise-addr 10.78.0.1
ssh-keygen -qt ed25519 -N '' -f key
cat key.pub >>.ssh/authorized_keys
ssh-keyscan 127.0.0.1 >known
printf '%s\n' SSH_PRIVATE_KEY_FILE=key SSH_KNOWN_HOSTS_FILE=known >env
echo open-sesame >password
SCRIPT
}

configure() { on m1 ctl backup configure --schedule @yearly --env-file env --password-file password --repository "$1"; }

# crash_when CONDITION: kills the manager, and the configure command that has got that far.
crash_when() {
    on m1 "ctl backup configure --password-file password --repository /srv/backups &
           until $1 || ! kill -0 \$!; do sleep 0.02; done
           kill -9 \$! \$(systemctl show -P MainPID skep-managerd); $1"
}

machines_up m1
report $? "a machine boots"
check "a cluster starts" start_cluster || finish
image_busybox "$MACHINES/busybox.tar"
check "the image loads" on m1 docker load -q <"$MACHINES/busybox.tar"
check "a service has a volume" on m1 ctl service create --no-resolve-image --name app --mount src=data,dst=/data \
    --stop-grace-period 1s busybox sleep 3600 || finish

refuses "a folder outside the sandbox names the allowed ones" /var/backups configure /opt/backups
# shellcheck disable=SC2016
for point in '[ -d /srv/backups/keys ]' '[ -e /srv/backups/config ]' '[ -n "$(ls /srv/backups/locks)" ]'; do
    check "the manager crashes at $point" crash_when "$point"
    eventually 30 "it is back" on m1 ctl node ls
done

for repository in /srv/backups sftp:root@127.0.0.1:backups; do
    check "configure $repository" configure "$repository" || continue
    check "the service writes" on m1 "ctl exec app.1 sh -c 'echo $repository >/data/note'"
    check "a backup" on m1 ctl backup run
    check "a check" on m1 ctl backup check
    check "the service loses its file" on m1 ctl exec app.1 rm /data/note
    check "a restore" on m1 ctl backup restore --volume data || continue
    eventually 30 "the file is back" on m1 ctl exec app.1 grep -x "$repository" /data/note
done
same "the crashes have left no further key" 2 "$(on m1 'ls /srv/backups/keys | wc -l')"
finish
