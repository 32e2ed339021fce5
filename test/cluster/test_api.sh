#!/bin/bash
# Docker's own clients work with the whole cluster through `ctl api`, as with a real Docker Swarm beside it.
# lab: own
# seconds: 80
# gate: Docker's API
. "$(dirname "$0")/lib/test.sh"
trap 'lab down 2>/dev/null' EXIT
socket=/run/skep/docker.sock real=/var/run/docker.sock
compat=$here/../compat
client=${DOCKER:-docker} # the newest that there is
dk() { lab exec m1 "$client" -H "unix://$socket" "$@"; }
http() { lab exec m1 curl -s --path-as-is -o /dev/null -w '%{http_code}\n' --unix-socket "$@"; }

check "a cluster" lab up -m 1 -w 1
check "its endpoint" start_api m1

says "docker lists the nodes" "w1 +Ready" dk node ls
deploy() {
    dk stack deploy -c - shop <<'STACK'
version: "3.8"
services:
  web:
    image: busybox
    command: sh -c 'trap exit TERM; while :; do echo hello; sleep 1 & wait $$!; done'
    networks: [front]
    configs: [page]
    deploy: {mode: global, update_config: {monitor: 100ms}}
networks: {front: {}}
configs: {page: {external: true}}
STACK
}
make_config() { echo hi | dk config create page -; }
check "docker makes a config" make_config
says "it deploys a stack" "Creating service shop_web" deploy
services() { dk stack services shop | grep -qE 'shop_web +global +2/2'; }
eventually 30 "and sees its services run" services
says "tasks are named with their nodes" "shop_web.* w1 +Running" dk stack ps shop
on_w1() { dk ps -q --filter label=com.docker.swarm.service.name=shop_web --filter "label=com.docker.swarm.node.id=$1"; }
task=$(on_w1 "$(ctl node inspect -f '{{.ID}}' w1)")
says "a command runs in a task on another host" "^hi$" dk exec "$task" cat /page
in_and_out() { echo through | dk exec -i "$task" cat; }
says "with its input" "^through$" in_and_out
exits() { dk exec "$task" sh -c 'exit 7'; [ $? -eq 7 ]; }
check "and its exit status" exits
copy() { dk cp "$task:/page" - | tar xO; }
says "files come from there" "^hi$" copy
builds() { printf 'FROM busybox\nRUN echo hi >/hi\n' | lab exec m1 env DOCKER_BUILDKIT=0 "$client" -H "unix://$socket" build --network none -t built -; }
says "an image is built" "Successfully tagged built" builds
buildkit() { # begins so, and stays
    lab exec m1 timeout 60 python3 - <<END
import http.client
import socket

connection = http.client.HTTPConnection("d")
connection.sock = socket.socket(socket.AF_UNIX)
connection.sock.connect("$socket")
connection.request("POST", "/session", headers={"Connection": "Upgrade", "Upgrade": "h2c", "X-Docker-Expose-Session-Uuid": "x"})
print(connection.getresponse().headers)
END
}
says "BuildKit gets the protocol that it asks for" "^Upgrade: h2c" buildkit
says "its command is the task's" '^"?sh -c ' dk ps --no-trunc --filter "id=$task" --format '{{.Command}}'
of_task() { ctl inspect --format "$1" "$(dk inspect --format '{{index .Config.Labels "com.docker.swarm.task.id"}}' "$task")"; }
same "its address is the managers'" "$(of_task '{{index (index .NetworksAttachments 0).Addresses 0}}' | cut -d/ -f1)" \
    "$(dk inspect --format '{{.NetworkSettings.Networks.shop_front.IPAddress}}' "$task")"
listed() { lab exec m1 curl -s --unix-socket $socket http://d/containers/json | jq -r ".[] | select(.Id | startswith(\"$task\")) | $1"; }
same "the list has that address, too" "$(dk inspect --format '{{.NetworkSettings.Networks.shop_front.IPAddress}}' "$task")" \
    "$(listed .NetworkSettings.Networks.shop_front.IPAddress)"
same "and nothing of the gate" false "$(listed 'any(.Mounts[].Destination; contains("skep"))')"
says "logs of all hosts" "shop_web.*@w1 +\| hello" dk service logs --tail 3 shop_web

# Over TCP, with the folder that `ctl user create` writes.
folders=$(lab exec m1 mktemp -d)
remote() { lab exec m1 env DOCKER_HOST="tcp://$at" DOCKER_TLS_VERIFY=1 DOCKER_CERT_PATH="$folders/$who" "$client" "$@"; }
at=10.77.0.11:2376 who=ann
check "a user" lab exec m1 ctl user create -o "$folders/ann" ann
check "and one who may look" lab exec m1 ctl user create -o "$folders/bob" --read-only bob
through_tls() { echo through | remote exec -i "$task" cat; }
says "a command with input through TLS" "^through$" through_tls
at=$at/node/w1
says "one node's own containers" "shop_web" remote ps
at=${at%%/*} who=bob
says "who may look sees the services" "shop_web" remote service ls
refuses "and removes none" "for reading only" remote service rm shop_web
refuses "others are not let in" '^curl: \((22|35|52|55|56)\)' lab exec m1 curl -sSfk https://10.77.0.11:2376/info
check "the folders go" lab exec m1 rm -r "$folders"

# A client that stands still for seconds finds the update complete, and then says nothing of "converged".
check "an update converges" dk service update --env-add A=B --update-delay 0s shop_web
same "both new tasks run" 2 "$(lab exec m1 curl -s --unix-socket $socket http://d/tasks |
    jq 'map(select(.Status.State == "running" and .Spec.ContainerSpec.Env == ["A=B"])) | length')"
# Docker's client watches the tasks by its own clock, and may return before the leader has stored the result.
is_complete() { dk service inspect --format '{{.UpdateStatus.State}}' shop_web | grep -x completed; }
eventually 10 "and it is complete" is_complete
check "what status updates do is no conflict" dk service update -d --env-add A=C shop_web
check "the stack goes at once, with its network" dk stack rm shop
check "and the config" dk config rm page

says "an image's name may be escaped" 200 http $socket http://d/images/library%2Fbusybox%3Alatest/json
lab pause w1 dockerd
check "a host whose engine hangs is missing in the list, and keeps nobody waiting" timeout 30 lab exec m1 docker -H "unix://$socket" ps
lab resume w1 dockerd
lab pause m1 dockerd
says "docker info tells of the swarm while its own engine hangs" "^active$" timeout 30 lab exec m1 docker -H "unix://$socket" info -f '{{.Swarm.LocalNodeState}}'
lab resume m1 dockerd
heard=$(mktemp)
lab exec m1 timeout 100 docker -H "unix://$socket" events --until $((EPOCHSECONDS + 600)) --format '{{.Actor.Attributes.name}}' >"$heard" &
hears() { lab docker w1 run --rm --network none --name "$1" busybox true && grep -qx "$1" "$heard"; }
eventually 20 "events of another host's containers" hears early
lab kill w1 agentd && lab start w1 agentd
check "the cluster settles" lab settle
eventually 20 "go on when its agent is back" hears late
lab exec m1 pkill -f "^docker .* events --until"
rm "$heard"
says "an old client works too" "w1 +Ready" lab exec m1 /usr/bin/docker -H "unix://$socket" node ls
check "a real Docker Swarm on the same hosts" lab docker m1 swarm init --advertise-addr 10.77.0.11 \
    --listen-addr 10.77.0.11:2477 --data-path-port 4791
check "w1 joins it" lab docker w1 swarm join --token "$(lab docker m1 swarm join-token -q worker)" 10.77.0.11:2477
says "calls and docker's library for Python find both alike" " 0 failed" lab exec m1 "$compat/clients.py" $real $socket calls python
streams() { lab exec m1 env DOCKER_HOST="unix://$1" "$compat/streams.py"; }
same "streams both ways begin as Ruby's and Java's libraries want them" "$(streams $real)" "$(streams $socket)"
check "the Docker Swarm goes" lab docker m1 swarm leave --force

says "what is read through the socket for reading" 200 http /run/skep/docker-read-only.sock http://d/services
says "tokens are not" '"Worker":"hidden-from-read-only-clients"' lab exec m1 curl -s --unix-socket /run/skep/docker-read-only.sock http://d/swarm
finish
