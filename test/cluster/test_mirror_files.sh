#!/bin/bash
# A file whose mirror is refused changes nothing, and a cluster without mirrors prints what it did before.
# lab: -m 1 -w 0
# seconds: 40
. "$(dirname "$0")/lib/test.sh"

compose() { lab exec m1 env -C "$dir" ctl compose -p shop "$@"; }
dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT
cat >"$dir/compose.yaml" <<'END'
x-skep: {mirror: "${MIRROR:-false}"}
services:
  a: {image: busybox, command: sleep 3600, stop_grace_period: 0s, environment: ["MIRROR=${MIRROR:-}"], volumes: ["/opt:/host"]}
  db: {image: busybox, command: sleep 3600, stop_grace_period: 0s, volumes: ["data:/data", "cache:/cache", "./files:/files"]}
volumes:
  data:
  cache: {x-skep: {mirror: false}}
END

check "the project runs without a mirror" compose up --wait --pull never || finish
says "the list of volumes has its former columns" 'STANDBY$' ctl volume ls
says "a script can ask for the new one" '^shop_data:$' ctl volume ls --format '{{.Name}}:{{.Mirror}}'
says "a volume's choice is in the spec" '"NoMirror": true' ctl service inspect shop_db

echo MIRROR=1G >"$dir/.env"
out=$(compose up -d --pull never 2>&1)
same "one host cannot have a mirror" 1 $?
says "the refusal is about the mirror" 'mirror shop needs two hosts' echo "$out"
says "a path of the host is named before" '^Not mirrored: /opt of shop_a is a path of its host' echo "$out"
says_not "the first service has not changed" 'MIRROR=1G' ctl service inspect shop_a
says_not "the folder was not copied" folder ctl volume ls
says_not "no service was stopped" Stopping echo "$out"

cat >"$dir/compose.yaml" <<'END'
x-skep: {mirror: "${MIRROR:-false}"}
services:
  db: {image: busybox, command: sleep 3600, stop_grace_period: 0s, volumes: ["./files:/files"]}
END
out=$(compose up -d --pull never 2>&1)
says "a single service is refused too" 'mirror shop needs two hosts' echo "$out"
says_not "that happens before it is stopped" Stopping echo "$out"

cat >"$dir/compose.yaml" <<'END'
services:
  db:
    image: busybox
    command: sleep 3600
    stop_grace_period: 0s
    volumes: ["data:/data", {type: bind, source: ./files, target: /files, x-skep: {sync: true}}]
volumes:
  data: {x-skep: {sync: yes}}
END
out=$(compose up --wait --pull never 2>&1)
same "a file with sync runs without a mirror" 0 $?
says "its volume gets a warning" 'sync works only on a mirror.* /data' echo "$out"
says "so does its folder" 'sync works only on a mirror.* /files' echo "$out"
says_not "the key of a mount is read" 'has no effect' echo "$out"
synchronous() { ctl service inspect "$1" | jq -r '[.[0].Spec.TaskTemplate.ContainerSpec.Mounts[] | select(.VolumeOptions.Sync).Type] | sort | join(" ")'; }
same "both wishes are in the spec" "bind volume" "$(synchronous shop_db)"
check "the folder is stored" compose up --wait --pull never --store ./files
same "it keeps its wish" "volume volume" "$(synchronous shop_db)"
check "a service takes the option" ctl service create -d --name up --replicas 0 --no-resolve-image --mount src=up,dst=/up,volume-sync=true busybox
check "Docker's API on m1" start_api m1
check "docker updates the service" lab exec m1 docker -H unix:///run/skep/docker.sock service update -d --no-resolve-image --label-add a=b up
same "that keeps the wish" volume "$(synchronous up)"
finish
