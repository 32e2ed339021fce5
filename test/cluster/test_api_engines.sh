#!/bin/bash
# Docker's API in front of real engines: API versions, prunes, the merged list of containers, per-host agents, broken transfers.
# lab: own
# seconds: 110
. "$(dirname "$0")/lib/test.sh"
trap 'lab down 2>/dev/null' EXIT
socket=/run/skep/docker.sock
forever='trap exit TERM; sleep 9999 & wait'
dk() { lab exec m1 "${DOCKER:-docker}" -H "unix://$socket" "$@"; }
ask() { lab exec "$1" curl -s --unix-socket $socket -H Content-Type:application/json "http://d$2" "${@:3}"; } # HOST PATH CURL-ARGS
names() { dk ps --format '{{.Names}}' "$@" | cut -d. -f1 | matches -vx uploads | paste -sd ' '; }
container() { lab docker "$1" ps -q --no-trunc -f "label=com.docker.swarm.service.name=$2"; }
scratch=$(mktemp -d)

check "a cluster" lab up -m 1 -w 1
check "the manager's endpoint" start_api m1
check "the worker's" start_api w1
engine_api=$(lab docker m1 version -f '{{.Server.APIVersion}}')

check "a plain container on the worker" lab docker w1 run -d --name plain --network none --health-cmd "printf 'a\\0b'" \
    --health-interval 5s --health-timeout 1m busybox sh -c "echo started; $forever"
# The engine locks a container during an upload, so the upload has its own. The other checks run during the pause.
check "a container for an upload" lab docker w1 run -d --name uploads --network none busybox sh -c "$forever"
echo paused >"$scratch/late" && tar -C "$scratch" -c late >"$scratch/late.tar"
{ head -c 512 "$scratch/late.tar" && sleep 33 && tail -c +513 "$scratch/late.tar"; } | dk cp - uploads:/ >"$scratch/upload" 2>&1 &
upload=$!

# ---- API versions
anonymous=$(lab docker m1 create --name holder -v /data -v kept:/kept busybox >/dev/null &&
    lab docker m1 inspect -f '{{range .Mounts}}{{if eq .Destination "/data"}}{{.Name}}{{end}}{{end}}' holder)
check "two unused volumes" lab docker m1 rm holder
says_not "a prune minds its filter" "$anonymous" dk volume prune -f --filter label=absent
says "a prune removes the anonymous volume" "^$anonymous$" dk volume prune -f
check "the prune of everything" dk system prune -f --volumes
same "the named volume is left" kept "$(dk volume ls -q)"
says "until all are asked for" "^kept$" dk volume prune -af
check "a named volume on the worker" lab docker w1 volume create named
says_not "the worker's own endpoint spares it" named ask w1 /v1.51/volumes/prune -f -X POST
says_not "and so does the manager's" named ask m1 /node/w1/volumes/prune -f -X POST
says "an old client means all volumes" '"named"' ask m1 /node/w1/v1.41/volumes/prune -X POST
says "an old client gets the fields of its version" '"VirtualSize":[1-9]' ask m1 /v1.41/images/json
says "the oldest client is served" '"Id"' ask m1 /v1.24/containers/plain/json
if [ "${engine_api#1.}" -lt 44 ]; then
    same "the engine answers in the client's version" true "$(ask m1 /node/w1/v1.24/info | jq 'has("ExecutionDriver")')"
    refuses "what the engine would ignore is refused" "Annotations needs API version 1.43" dk create --annotation a=b busybox
    refuses "in a query too" "signal needs API version 1.42" dk stop -s USR1 plain
fi
check "two networks" eval 'dk network create one && dk network create two'
check "a container in both" dk create --name both --network name=one,mac-address=02:00:00:00:00:07 --network name=two,alias=second busybox
same "has them with their settings" "one two 02:00:00:00:00:07 second" "$(ask m1 /v1.41/containers/both/json |
    jq -r '(.NetworkSettings.Networks | keys[]), .Config.MacAddress, .NetworkSettings.Networks.two.Aliases[0]' | paste -sd ' ')"
says "a local network is not global" "not found" ask m1 '/networks/one?scope=global'
same "/version and /info have the engine's version" "$(lab docker w1 version -f '{{.Server.Version}} {{.Server.Version}} {{.Server.Version}}')" \
    "$(dk version -f '{{.Server.Version}}') $(dk info -f '{{.ServerVersion}}') $(ask w1 /version | jq -r .Version)"
same "and Skep's as a component" "$(ctl version -f '{{.Server.Version}}')" \
    "$(ask m1 /version | jq -r '.Components[] | select(.Name == "Skep").Version')"
says "attach/ws becomes a WebSocket" "^Upgrade: websocket" eval "ask m1 '/containers/plain/attach/ws?logs=1&stdout=1' -i -m 20 -o /dev/null -D - \
    -H 'Connection: Upgrade' -H 'Upgrade: websocket' -H 'Origin: http://d' -H 'Sec-WebSocket-Version: 13' \
    -H 'Sec-WebSocket-Key: MDEyMzQ1Njc4OWFiY2RlZg=='; true"

# ---- per-host agents
check "an overlay network" ctl network create back
mount=type=bind,source=/var/run/docker.sock,target=/docker.sock
check "a global service with the socket" ctl service create -q --name each --mode global --network back --mount $mount \
    --mount type=bind,source=/var/lib/docker,target=/engine,readonly busybox sh -c "$forever"
check "another that asks for the cluster" ctl service create -q --name whole --mode global --constraint node.role==manager \
    --label io.skep.api.scope=cluster --mount $mount busybox sh -c "$forever"
as_task() { # SERVICE PATH: asks through the socket of its task on m1
    lab exec m1 curl -s --unix-socket "/proc/$(lab docker m1 inspect -f '{{.State.Pid}}' "$(container m1 "$1")")/root/docker.sock" "http://d$2"
}
hosts_seen() { as_task "$1" /containers/json | jq -r '[.[].Labels["com.docker.swarm.node.name"]] | unique | join(" ")'; }
same "the first sees its own host's containers" m1 "$(hosts_seen each)"
same "the second sees all" "m1 w1" "$(hosts_seen whole)"
says "the first finds no other host's container" "No such container" as_task each /containers/plain/json
same "and gets no other host's events" m1 "$(as_task each "/events?since=1&until=$EPOCHREALTIME" |
    jq -rs '[.[] | select(.Type == "container").Actor.Attributes["com.docker.swarm.node.name"]] | unique | join(" ")')"
says "but it sees the services" '"whole"' as_task each /services
task=$(container w1 each)
address=$(dk inspect -f '{{.NetworkSettings.Networks.back.IPAddress}}' "$task")
says "a worker shows a task's overlay address" "\"IPAddress\":\"${address:-none}\"" ask w1 "/containers/$task/json"
says "in the list too" "\"IPAddress\":\"${address:-none}\"" ask w1 /containers/json
same "and the network" "back swarm overlay" \
    "$(ask w1 "/networks/$(ctl network inspect -f '{{.Id}}' back)" | jq -r '"\(.Name) \(.Scope) \(.Driver)"')"
same "also among its networks" back "$(ask w1 /networks -G --data-urlencode 'filters={"name":["bac"]}' | jq -r '.[].Name')"
says "a network lists its tasks" "\"IPv4Address\": \"$address/" dk network inspect back
driver=$(lab docker w1 info -f '{{.Driver}}')
if lab exec w1 test -d "/var/lib/docker/image/$driver"; then
    check "cAdvisor can read a container's layer id" dk exec "$task" test -s "/engine/image/$driver/layerdb/mounts/$task/mount-id"
    prints_nothing "the images' configurations stay hidden" dk exec "$task" ls "/engine/image/$driver/imagedb"
fi

# ---- the merged list
healthy() { [ "$(dk inspect -f '{{.State.Health.Status}}' plain)" = healthy ]; }
eventually 20 "another host's plain container is found, with a NUL byte from its health check" healthy
sleep "0.$(printf %06d $((999999 - 10#${EPOCHREALTIME#*.})))" # Lists have whole seconds, so start at the beginning of one.
check "a container on each host, at nearly the same time" eval 'lab docker m1 create --name older busybox && lab docker w1 create --name newer busybox'
same "-l names one container" newer "$(names -l)"
same "-n counts all hosts" "newer older" "$(names -n 2)"
same "since names another host's container" newer "$(names -a -f since=older)"
same "so does before, with a limit" older "$(names -n 1 -f before=newer)"
same "the filter for a network of the cluster" "each each" "$(names -f network=back)"
same "for a node" "each plain" "$(names -f label=com.docker.swarm.node.name=w1)"
same "for tasks" "whole each each" "$(names -f is-task=true)"
same "for all others" plain "$(names -f is-task=false)"
refuses "a service is no container" "that is a service" dk exec each true
check "a name on two hosts" lab docker m1 create --name newer busybox
check "means this host's container first" dk rm newer
check "and then the other's" dk rename newer renamed
check "a prune of containers" dk container prune -f
same "acts on this host only" renamed "$(names -a -f status=created)"
check "a prune of the other host" ask m1 /node/w1/containers/prune -f -X POST
prints_nothing "removes its container" names -a -f status=created

# ---- transfers
wait $upload
same "an upload may pause" "0 paused" "$? $(lab docker w1 exec uploads cat /late && lab docker w1 rm -f uploads >/dev/null)"
check "a file that is larger than all buffers" eval "lab docker w1 exec plain truncate -s 64M /large &&
    lab docker w1 exec $task truncate -s 64M /large"
readers=()
reads() { # NAME COMMAND...: in the background; takes the first byte, and the rest when the agent is gone
    { "${@:2}" 2>"$scratch/$1.error"; echo $? >"$scratch/$1.status"; } |
        { head -c 1 >"$scratch/$1.first" && flock -s "$scratch/gate" cat >/dev/null; } 9>&- &
    readers+=($!)
    eventually 20 "$1 has begun" test -s "$scratch/$1.first"
}
exec 9>"$scratch/gate" && flock 9
reads logs dk logs -f plain
reads exec dk exec plain cat /large
reads export dk export plain
reads cp dk cp plain:/large - # last of these: the engine locks the container while it copies
reads ctl-cp lab exec m1 ctl cp "$task:/large" -
lab kill w1 agentd
flock -u 9
wait "${readers[@]}"
for name in cp export logs exec ctl-cp; do
    check "a broken $name ends in an error" test "$(cat "$scratch/$name.status")" -ne 0 -a -s "$scratch/$name.error"
done

# ---- port 2376 with a manager that is down or locked
check "a user" lab exec m1 ctl user create -o /run/ann ann
check "autolock" ctl swarm update --autolock=true
key=$(ctl swarm unlock-key -q)
lab stop m1 managerd
lab exec m1 sh -c 'setsid ctl api --listen tcp://0.0.0.0:2380 >/run/skep/late.log 2>&1 </dev/null &'
eventually 20 "an endpoint that starts without its manager says so" lab exec m1 grep -q 'trying again' /run/skep/late.log
remote() { lab exec m1 env DOCKER_HOST=tcp://127.0.0.1:2380 DOCKER_TLS_VERIFY=1 DOCKER_CERT_PATH=/run/ann docker node ls; }
refuses "and turns clients away" "error during connect|EOF|connection reset|broken pipe" remote
lab start m1 managerd
locked() { lab exec m1 ctl info --format '{{.Swarm.LocalNodeState}}' | grep -x locked; }
eventually 30 "the manager is back, and locked" locked
refuses "clients are still turned away" "error during connect|EOF|connection reset|broken pipe" remote
check "it is unlocked" lab exec m1 ctl swarm unlock <<<"$key"
eventually 30 "the same endpoint serves them" remote
lab exec m1 bash -c 'exec 3<>/dev/tcp/127.0.0.1/2380 && ss -Htno "sport = :2380"' >"$scratch/sockets"
check "with keepalives" grep -q keepalive "$scratch/sockets"
rm -r "$scratch"
finish
