#!/bin/bash
# A laptop's relative folders become volumes that start with its content, and a tied folder is found again or stored.
# lab: -m 1 -w 1
# seconds: 150
# shellcheck disable=SC2317 # the statements call the functions
. "$(dirname "$0")/lib/test.sh"
manager=$(host_address m1)
for user in admin ci; do
    role=()
    [ $user = admin ] || role=(--role deployer --stack blog)
    lab exec m1 sh -c "ctl user create $user ${role[*]} -o /run/$user >/dev/null && tar -C /run -c $user" | lab exec client tar -C /run -x
done
user=admin dir=/run/ann/wiki
laptop() { lab exec client sh -c "mkdir -p $dir && cd $dir && $1"; }
compose() { laptop "timeout 120 ctl --identity /run/$user --host $manager compose $* </dev/null"; }
inside() { compose "exec -T $1 sh -c '$2'"; }
volume() { ctl volume ls --format '{{.Name}}' | grep -F "$1"; }
host_of() { ctl service ps --filter desired-state=running --format '{{.Node}}' "$1"; }
SLEEP='image: busybox, pull_policy: never, command: sleep 999, stop_signal: KILL'

laptop 'cat >compose.yaml' <<YAML
services:
  app:
    {$SLEEP, volumes: [./data:/data, ./missing:/more,
      # ./settings:/etc/settings
    ]}
  web: {$SLEEP, volumes: ["./data/public:/www:ro", ./data/new/logs:/logs]}
YAML
laptop 'mkdir -p data/public && echo key >data/key && chmod 600 data/key && chown 1000:1001 data data/key && ln -s key data/link &&
    echo page >data/public/page && head -c 20M /dev/urandom >data/large && echo one >settings'
says "a dry run names the volume" 'data would be copied into the volume wiki_folder.data' compose up -d --dry-run
laptop 'chmod -R a+rX /run/admin'
refuses "a folder that cannot be read is not stored" 'data was not stored: cannot archive' \
    laptop "setpriv --reuid 1002 --regid 1002 --clear-groups env HOME=/run ctl --identity /run/admin --host $manager compose up -d"
prints_nothing "neither leaves a volume" ctl volume ls -q
says "up says where the folder is" "data is in the volume wiki_folder.data.* on (m1|w1); 'ctl compose cp app:/data/. ./data'" compose up -d || finish
same "it has the local owners, modes and links" "1000:1001:755 1000:1001:600 key" \
    "$(inside app 'stat -c %u:%g:%a /data /data/key; readlink /data/link' | xargs)"
same "and a large file" "$(laptop 'md5sum <data/large')" "$(inside app 'md5sum </data/large')"
check "services write to it" inside app 'echo edited >/data/public/page && echo row >/more/row'
same "nested mounts show the same files" "edited line" "$({ inside web 'cat /www/page; echo line >/logs/log'; inside app 'cat /data/new/logs/log'; } | xargs)"
refuses "a read-only one stays so" 'Read-only' inside web 'touch /www/x'
same "a service cannot read the rest of the folder" "/www/page" "$(inside web 'find / -path /proc -prune -o -name key -print -o -name page -print 2>/dev/null; true')"
says_not "an unchanged up sends and changes nothing" 'Sending|Updating|not what was sent' compose 'up -d 2>&1'

laptop "sed -i 's/# //' compose.yaml; echo local >data/public/page; touch -d 2020-01-01 data/public/page"
says "a folder with a file that is older than a container's is named with the option that sends it" "'up --send ./data --send ./data/new/logs' replaces" compose 'up -d 2>&1'
same "the data stays, and a file that was added later is there" "edited one" "$(inside app 'cat /data/public/page /etc/settings; echo two >/etc/settings' | xargs)"
says "restart keeps a file that a container has changed" "settings is not what was sent.*compose up" compose 'ps >/dev/null && echo edit >settings &&' \
    "ctl --identity /run/admin --host $manager compose restart app 2>&1"
other=$([ "$(host_of wiki_app)" = m1 ] && echo w1 || echo m1)
check "the folders move like volumes" ctl volume move "$(volume wiki_folder.data)" "$other"
eventually 30 "with their parts" inside web 'grep edited /www/page'
check "the advised command fetches a file" compose 'cp app:/etc/settings ./settings && grep two settings'
says "run stores a folder of its own" 'out starts empty in the volume' compose 'run --rm -v ./out:/out app cp /data/key /out 2>&1'
says "and finds it again" key compose run --rm -v ./out:/out app cat /out/key

says "down -v says what it keeps" 'Keeping volume wiki_folder.data' compose down -v
file=$(laptop 'cat compose.yaml') dir=/run/ben/wiki
laptop 'sed s,./missing:,./renamed:, >compose.yaml' <<<"$file"
refuses "a path that was renamed after down does not start empty" 'app had ./missing at /more' compose run --rm app true
laptop 'sed "s,./missing:/more\,,," >compose.yaml' <<<"$file"
says "a line that was removed after down is named" 'app no longer has the stored ./missing at /more.*wiki_folder.missing' compose 'up -d --dry-run 2>&1'
laptop 'cat >compose.yaml' <<<"$file"
says "the advice for an inner folder fetches its content" "cp web:/logs/. ./data/new/logs|cp web:/www/. ./data/public" compose up -d web
check "a colleague deploys a checkout without the folders" compose up -d
same "it has all data" "edited two row" "$(inside app 'cat /data/public/page /etc/settings /more/row' | xargs)"
laptop 'cp compose.yaml first.yaml; sed -i s,./missing:,./renamed:, compose.yaml'
advice=$(compose up -d 2>&1 | grep '^  ctl' | sed "s,ctl ,ctl --identity /run/admin --host $manager ,g")
check "the advice for a renamed path works" laptop "$advice"
compose up -d >/dev/null 2>&1
same "and keeps the data" row "$(inside app 'cat /more/row')"
laptop 'mv first.yaml compose.yaml'
compose up -d >/dev/null 2>&1
says_not "a host's up uses the volumes too" 'Updating|bound' lab exec m1 sh -c "mkdir -p /run/wiki; cd /run/wiki; cat >compose.yaml; ctl compose up -d" <<<"$file"
dir=/run/ann/wiki
refuses "--send keeps off an inner folder that a service writes" 'would also replace ./data/new/logs' compose up -d --send ./data
refuses "a failed --send starts the services again" 'Starting service wiki_app' \
    laptop "setpriv --reuid 1002 --regid 1002 --clear-groups env HOME=/run ctl --identity /run/admin --host $manager compose up -d --send ./data --send data/new/logs 2>&1"
eventually 30 "with their data" inside web 'grep edited /www/page'
check "--send replaces the data" compose up -d --send ./data --send data/new/logs
same "in all services" "local two" "$({ inside web 'cat /www/page'; inside app 'cat /etc/settings'; } | xargs)"
inside app 'mv /data/public /data/moved && ln -s moved /data/public'
refuses "a part is not mounted through a link" 'public has a symbolic link' compose up -d --force-recreate web
compose down >/dev/null 2>&1
says "down keeps a record of the folders" wiki.mounts ctl config ls --filter name=wiki
says_not "which a script that expects no config does not see" wiki ctl config ls
# shellcheck disable=SC2016 # eval expands it
eventually 30 "its volumes can be deleted" eval 'ctl volume rm $(volume wiki_)'
compose down >/dev/null 2>&1
says_not "then down leaves no record" wiki.mounts ctl config ls --filter name=wiki

dir=/run/ann/shop
laptop 'cat >compose.yaml; echo one >conf' <<YAML
services:
  db: {$SLEEP, volumes: [./data:/data, ./conf:/conf]}
YAML
refuses "no tie is made to a host that lacks a file" 'w1 lacks the file /run/ann/shop/conf' compose up -d --node w1
lab exec w1 sh -c 'mkdir -p /run/ann/shop && echo host >/run/ann/shop/conf'
says "--node ties the folder, and up names its path" 'db uses /run/ann/shop/data on w1' compose up -d --node w1
inside db 'echo row >/data/row && chown 70:70 /data/row'
says "so does down" 'Keeping /run/ann/shop/data on w1' compose down
file=$(laptop 'sed s/db:/renamed:/ compose.yaml') dir=/run/ben/shop
laptop 'cat >compose.yaml' <<<"$file"
says "another checkout finds it under another service" 'renamed uses /run/ann/shop/data on w1' compose up -d
says "a dry run of --store reads the host" 'data would be copied' compose up -d --dry-run --store ./data
lab exec w1 sh -c 'cd /run/ann/shop && mv conf kept && mkfifo conf' # which cannot be stored
refuses "a --store that fails halfway says so" 'conf was not stored' compose up -d --store ./data --store conf
lab exec w1 mv /run/ann/shop/kept /run/ann/shop/conf
eventually 30 "the service runs again, with its folder" inside renamed 'echo later >/data/later'
says "which up keeps" 'bound to w1' compose up -d
says "--store copies it into a volume" 'data stays on w1, but is no longer used' compose up -d --store ./data --store conf
same "the service has the data" "row later host 70" "$(inside renamed 'cat /data/row /data/later /conf; stat -c %u /data/row; rm /data/row' | xargs)"
check "the folder is left" lab exec w1 grep row /run/ann/shop/data/row
check "the service can move" ctl volume move "$(volume shop_folder.data)" m1
says_not "and is not tied again" bound compose 'down && ctl --identity /run/admin --host' "$manager" compose up -d

user=ci dir=/run/ci-job/blog
laptop 'cat >compose.yaml; mkdir data; echo one >data/post; echo two >conf' <<YAML
services:
  web: {$SLEEP, volumes: [./data:/data, ./conf:/conf]}
YAML
check "a deployer stores a folder and a file" compose up -d
laptop 'echo three >conf'
check "it sends the file again" compose up -d --send conf
same "the service has both" "one three" "$(inside web 'cat /data/post /conf' | xargs)"
refuses "a nested mount needs an admin" 'have an admin deploy it' compose run -v ./data/sub:/sub web true
user="admin"
ctl volume move "$(volume blog_folder.data)" w1 >/dev/null 2>&1
lab stop w1 agentd
eventually 60 "a host is lost" eval 'ctl node ls --format "{{.Hostname}} {{.Status}}" | grep w1 | grep -qv Ready'
refuses "--send says what to do about it" 'on w1, which is not ready; wait' compose up -d --send data
finish
