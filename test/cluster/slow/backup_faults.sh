#!/bin/bash
# A wrong password, a full or read-only repository, a stale lock and a damaged snapshot each give a clear error and a message,
# and lose nothing. The repository is a small disk behind an SFTP server. FAULTS selects some of them.
# lab: own
# seconds: 300
# shellcheck disable=SC2317 # the faults are called by name
. "$(dirname "$0")/../lib/test.sh"
. "$here/lib/backups.sh"
trap 'lab down; rm -rf "$outside"' EXIT
: "${FAULTS:=password full read_only lock damage}"
sftp=sftp:root@$CLIENT_ADDRESS:$repository

on_server() { lab exec client env -C "$repository" "$@"; }
remount() { lab exec client mount -o "remount,$1" "$repository"; }
change_data() { ctl exec app.1 sh -c 'head -c 8000000 /dev/urandom >/data/file'; }
checksum() { ctl exec app.1 md5sum /data/file; }
has_data() { [ "$(checksum)" = "$1" ]; }
has_lock() { on_server ls locks | grep -xE '[0-9a-f]{64}'; }
all_sent() { [ "$(ctl notify ls --format '{{.Open}} {{.Unsent}}')" = "0 0" ]; }

start_sftp() {
    mkdir "$repository" && ssh-keygen -q -t ed25519 -N '' -f "$outside/key" || return
    echo "$CLIENT_ADDRESS $(<"$outside/key.pub")" >"$outside/known_hosts"
    printf '%s\n' SSH_PRIVATE_KEY_FILE=key SSH_KNOWN_HOSTS_FILE=known_hosts >"$outside/sftp.env"
    lab exec client mount -t tmpfs -o size=1g tmpfs "$repository" && lab exec client mkdir /run/sshd &&
        lab exec client /usr/sbin/sshd -f /dev/null -h "$outside/key" -o "AuthorizedKeysFile=$outside/key.pub" \
            -o StrictModes=no -o "ListenAddress=$CLIENT_ADDRESS" -o 'Subsystem=sftp internal-sftp'
}

# leave_lock HOST: kills a restic there while it has a lock.
leave_lock() {
    local ssh="ssh -F /dev/null -i $outside/key -o UserKnownHostsFile=$outside/known_hosts $CLIENT_ADDRESS -s sftp"
    lab exec "$1" sh -c 'sleep 600 | "$@" & echo $! >/run/restic.pid' - restic --no-cache -r "$sftp" -o "sftp.command=$ssh" \
        --password-file "$outside/password" backup --stdin >/dev/null 2>&1
    eventually 30 "a restic on $1 has a lock" has_lock && check "it is killed" lab exec "$1" xargs -a /run/restic.pid kill -9
}

# is_reported TEXT COMMAND: `ctl backup COMMAND` and the status name the cause. A message about a volume only points to
# the status, because its error may quote the output of a service.
is_reported() {
    refuses "the $2 fails, and says why" "$1" ctl backup "$2"
    eventually 30 "status says so" fails_with "$1" ctl status --details
    eventually 60 "a message says so" got_message "$1|has a failed backup"
    says_not "no message has a secret" 'hush|PRIVATE KEY' cat "$outside/inbox"
}

# ---- each fault is brought about, reported and repaired ------------------------------------------------

fault_password() {
    echo hush-other >"$outside/other"
    refuses "configure refuses a wrong password" 'password does not open' ctl backup configure --password-file "$outside/other"
    on_server cp -a keys "$outside/keys"
    check "somebody changes the password" plain_restic key passwd --new-password-file "$outside/other"
    is_reported 'password does not open' run
    on_server cp -a "$outside/keys" .
}

fault_full() {
    check "1 MB is left" remount "size=$(($(on_server df -k --output=used . | tail -n 1) + 1024))k"
    is_reported '(is|be) full' run
    same "the failed backup is not listed" "$good" "$(newest_backup data)"
    remount size=1g
}

fault_read_only() {
    check "the disk is read-only" remount ro
    is_reported read-only run
    same "the backups can be listed" "$good" "$(newest_backup data)"
    remount rw
}

fault_lock() {
    leave_lock m1
    check "the leader removes a lock that is known to be stale" ctl backup run
    leave_lock client
    is_reported 'locked.*restic unlock' run
    check "the other machine's lock is kept" has_lock
    check "the error's advice" plain_restic unlock --remove-all
}

fault_damage() {
    local pack
    pack=$(on_server find data -type f -size +1M -printf '%T@ %p\n' | sort -n | sed -n '$s/.* //p')
    on_server cp "$pack" "$outside/pack"
    check "damage the newest snapshot" on_server dd if=/dev/zero "of=$pack" bs=4k seek=100 count=1 conv=notrunc
    is_reported damaged check
    refuses "it is not restored" damaged ctl backup restore --volume data
    on_server cp "$outside/pack" "$pack"
    check "the repaired repository passes" ctl backup check
}

check "a lab" lab up -m 1 -w 1 || finish
check "an SFTP server" start_sftp || finish
receiver_start
check "a service" create app 1 --constraint node.hostname==w1 --mount type=volume,src=data,dst=/data
eventually 60 "it has data" change_data && eventually 30 "its volume is known" node_of data
check "configure" ctl backup configure --repository "$sftp" --password-file "$outside/password" --env-file "$outside/sftp.env" \
    --schedule off || finish
check "a backup" ctl backup run || finish
for fault in $FAULTS; do
    echo "  ---- $fault"
    good=$(newest_backup data) saved=$(checksum)
    change_data
    present=$(checksum) task=$(task_on app w1)
    forget_messages
    "fault_$fault"
    same "the service has kept its container and its data" "$task $present" "$(task_on app w1) $(checksum)"
    check "the earlier backup restores" ctl backup restore --volume data --at "$good"
    eventually 30 "with its data" has_data "$saved"
    change_data
    check "the next backup succeeds" ctl backup run || finish
    eventually 90 "the problem ends" all_sent
done
check "restic finds no damage" plain_restic check --read-data
finish
