#!/bin/bash
# Settings of a spec take effect in a real container, or the task does not run and says why.
# lab: -m 1 -w 1
# seconds: 40
. "$(dirname "$0")/lib/test.sh"

create() { # NAME CONTAINER-MEMBERS [TASK-MEMBERS]
    lab exec m1 curl -s --unix-socket /run/skep/docker.sock -H Content-Type:application/json http://d/v1.51/services/create \
        -d '{"Name":"'"$1"'","TaskTemplate":{"Placement":{"Constraints":["node.hostname==w1"]},'"${3:-}"'
            "ContainerSpec":{"Image":"busybox:latest","Command":["sleep","3600"],"StopGracePeriod":1,'"$2"'}}}'
}
inside() { ctl exec "$1.1" sh -c "$2"; }
tasks_say() { ctl service ps --no-trunc --format '{{.CurrentState}} {{.Error}}' "$1" | grep -E "$2"; }
fed() { printf '%s' "$1" | ctl "${@:2}"; }
deploy() { # THE VOLUME'S DEFINITION
    fed "services: {db: {image: 'busybox:latest', command: sleep 3600, stop_grace_period: 1ms, volumes: ['data:/data'],
        deploy: {placement: {constraints: [node.hostname==w1]}}}}
volumes: {data: $1}" stack deploy --detach=true --resolve-image never -c - kept
}
bound() { echo "{driver_opts: {type: none, o: bind, device: /run/kept-$1}}"; }

check "Docker's API on m1" start_api m1
profile=$(echo '{"defaultAction":"SCMP_ACT_ALLOW","syscalls":[{"names":["mkdir","mkdirat"],"action":"SCMP_ACT_ERRNO"}]}' | base64 -w0)
says "a confined service" '"ID"' create tight '"Privileges":{"NoNewPrivileges":true,"Seccomp":{"Mode":"custom","Profile":"'"$profile"'"}},
    "Mounts":[{"Type":"tmpfs","Target":"/x","TmpfsOptions":{"Options":[["exec"]]}},
        {"Type":"bind","Source":"/var/log","Target":"/logs","ReadOnly":true}]'
check "a part of a volume" lab docker w1 run --rm -v parts:/v busybox:latest sh -c 'mkdir /v/a /v/b && touch /v/a/mine /v/b/other'
says "a service for it" '"ID"' create part '"Mounts":[{"Type":"volume","Source":"parts","Target":"/d","VolumeOptions":{"Subpath":"a"}}]'
check "two folders for a volume" lab exec w1 sh -c 'mkdir /run/kept-old /run/kept-new && echo old >/run/kept-old/file'
check "a stack with the first" deploy "$(bound old)"
says "an unknown member" "AutoRemove is not supported" create loose '"AutoRemove":true'

eventually 60 "the confined task runs" tasks_say tight Running
says "without new privileges" "NoNewPrivs:.1" inside tight 'cat /proc/1/status'
refuses "under its seccomp profile" "not permitted" inside tight 'mkdir /new'
check "with programs in its tmpfs" inside tight 'cp /bin/busybox /x/true && /x/true'
if [ "$(lab docker w1 version -f '{{.Server.Version}}' | cut -d. -f1)" -ge 26 ]; then
    eventually 60 "the task with a subpath runs" tasks_say part Running
    same "and sees only that part" /d/mine "$(inside part 'find /d /d/../b -mindepth 1 2>/dev/null')"
    check "it writes a file" inside part 'touch /d/new'
    check "which lands in that part" lab docker w1 run --rm -v parts:/v busybox:latest test -e /v/a/new
else
    eventually 60 "the task with a subpath waits" tasks_say part "Pending.*a volume subpath needs version 26"
fi

eventually 60 "the stack runs" tasks_say kept_db Running
check "the volume gets another folder" deploy "$(bound new)"
eventually 60 "the task is rejected" tasks_say kept_db 'Rejected.*volume kept_data exists.*option .*device'
paused() { ctl service inspect -f '{{.UpdateStatus.State}}' kept_db | grep paused; }
eventually 60 "the update pauses" paused
check "the old options again" deploy "$(bound old)"
eventually 60 "the data is still there" inside kept_db 'grep old /data/file'

refuses "import refuses a member by name" "service windows: .*CredentialSpec is not supported" fed \
    '[{"Spec":{"Name":"windows","TaskTemplate":{"ContainerSpec":{"Image":"i","Privileges":{"CredentialSpec":{"File":"f"}}}}}}]' import -
prefix=$(ctl service inspect -f '{{.ID}}' tight | cut -c1-10)
says "import does not take an id for a name" "would be created" fed \
    '[{"Spec":{"Name":"'"$prefix"'","TaskTemplate":{"ContainerSpec":{"Image":"i"}}}}]' import --dry-run -
refuses "import refuses empty input" "no objects" fed '[]' import -
says "import skips a byte order mark" "would be created" fed $'\xef\xbb\xbf[{"Name":"n","Driver":"overlay","Scope":"swarm"}]' import --dry-run -
refuses "import names a Markdown fence" "line 2: .*Markdown" fed $'\n```json\n[]' import -
says "a mode that looks octal" "mode 400 is decimal" ctl service create -d --no-resolve-image --name moded --replicas 0 \
    --config "source=$(fed x config create moded - >/dev/null; echo moded),mode=400" busybox
says "the reason for an unresolved image" "The engine said: .*127.0.0.1:1" \
    ctl service create -d --name unresolved --replicas 0 127.0.0.1:1/none

check "the services go" ctl service rm tight part moded unresolved
check "and the config" ctl config rm moded
check "and the stack" ctl stack rm --detach=false kept
unused() { lab docker w1 volume rm -f parts kept_data; }
eventually 60 "and the volumes" unused
check "and the folders" lab exec w1 rm -r /run/kept-old /run/kept-new
finish
