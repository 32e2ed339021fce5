#!/bin/bash
# Secrets and configs, from ctl to the files that containers read: owner and mode, only on nodes that
# need them, never on a disk in clear, an agent that is killed, a new secret in the place of the old.
# lab: -m 1 -w 1
# seconds: 90
# gate: secrets and configs
. "$(dirname "$0")/lib/test.sh"
secret=correct-horse-battery

on_w1="--constraint node.hostname==w1 --detach --stop-grace-period 1s"
# make KIND NAME DATA
make() { printf %s "$3" | ctl "$1" create --label test=secrets "$2" -; }
# template DRIVER NAME DATA
template() { printf %s "$3" | ctl config create --template-driver "$1" "$2" -; }
# reads FILE TEXT: what the task's user finds there.
reads() { [ "$(in_task reader w1 cat "$1")" = "$2" ]; }
runs_with() { tasks_run reader 1 && reads "$@"; }
no_files() { no_output lab exec w1 find /run/skep/tasks -type f; }
# in_clear HOST: the secret in the state of our daemons.

# in_memory HOST DAEMON: the secret in what a daemon has in memory.
in_memory() {
    lab exec "$1" bash -c 'pid=$(pidof "$1") && while read -r range mode _; do
        from=$((16#${range%-*} / 4096)) to=$((16#${range#*-} / 4096))
        [[ $mode != rw* ]] || dd if=/proc/$pid/mem bs=4096 skip=$from count=$((to - from)) 2>/dev/null
    done </proc/$pid/maps | grep -acF "$2"' _ "$2" $secret
}
not_in_memory() { fails_with '^0$' in_memory "$@"; }

check "a secret" make secret db-key $secret
check "a config" make config app.conf 'colour = blue'
says "are listed" "^[a-z0-9]{25} +db-key .* ago" ctl secret ls
says_not "nobody shows a secret" "$secret|$(printf %s $secret | base64)" ctl secret inspect db-key
printf 'a\0b' | ctl config create binary - >/dev/null
same "a config's data is any bytes" "[97 0 98] a@b" "$(ctl config inspect -f '{{.Spec.Data}} {{printf "%s" .Spec.Data}}' binary | tr '\0' @)"
check "it goes" ctl config rm binary
says "a config is no secret" "colour = blue" ctl config inspect --pretty app.conf
check "a config that every task fills in" template golang site.conf \
    '{{if eq (env "COLOUR") "blue"}}{{.Service.Name}} on {{.Node.Hostname}}: {{secret "own"}}{{end}}'
says "says so" 'Template driver: golang' ctl config inspect --pretty site.conf
refuses "a template that no task can fill in" "can't evaluate field Nope; fields are: ID, Name, Slot" template golang bad '{{.Task.Nope}}'
refuses "templates of another kind" "the only one is golang" template jinja bad x
refuses "names are taken once" "db-key already exists" make secret db-key other
refuses "an empty secret" "larger than 0" make secret empty ''
refuses "a service with a secret that nobody made" "secret not found: nosuch" \
    ctl service create --detach --secret nosuch busybox true

# shellcheck disable=SC2086
check "a service that uses them" ctl service create $on_w1 --name reader --user 1234:55 --secret db-key \
    --secret source=db-key,target=own,uid=1234,gid=55,mode=0400 \
    --config source=app.conf,target=/etc/app/app.conf --env COLOUR=blue --config source=site.conf,target=/site.conf \
    busybox sleep 1000
eventually 30 "runs, and reads the secret" runs_with /run/secrets/db-key $secret
check "its own copy, which only it may read" reads /run/secrets/own $secret
same "owner and mode" "1234 55 400" "$(in_task reader w1 stat -c '%u %g %a' /run/secrets/own)"
check "the config" reads /etc/app/app.conf 'colour = blue'
check "and the one that was filled in" reads /site.conf "reader on w1: $secret"
refuses "nobody writes to them" "read-only" in_task reader w1 sh -c 'echo x >/run/secrets/own'
prints_nothing "a node without such tasks has no files" lab exec m1 find /run/skep -ignore_readdir_race -path '/run/skep/tasks/*' -type f
same "the worker keeps them in memory" tmpfs "$(lab exec w1 stat -f -c %T /run/skep/tasks)"
for host in m1 w1; do prints_nothing "no disk has it in clear: $host" files_with $secret $host /var/lib/skep; done
check "the agent has it in memory" in_memory w1 agentd
refuses "what is used stays" "'db-key' is in use by the following service: reader" ctl secret rm db-key

before=$(containers w1)
check "kill the agent" lab kill w1 agentd
check "start it" lab start w1 agentd
check "the cluster settles" lab settle
prints_nothing "the container runs on" lost "$before" w1
check "with its secret" reads /run/secrets/db-key $secret
check "another secret" make secret db-key.2 staple
check "takes the place of the first" ctl service update --detach --secret-add source=db-key.2,target=own,uid=1234 \
    --label-add x=y --secret-rm db-key reader
eventually 40 "a new task reads it" runs_with /run/secrets/own staple
check "also in the template" reads /site.conf "reader on w1: staple"
[ "$(containers w1)" != "$before" ]
report $? "in another container"
update_is_over() { ctl service inspect --format '{{.UpdateStatus.State}}' reader | grep -q completed; }
eventually 20 "the update is over" update_is_over
check "now nobody uses the first" ctl secret rm db-key
eventually 20 "nothing of it is left in the agent's memory" not_in_memory w1 agentd

# shellcheck disable=SC2086
check "a service without what the template asks for" ctl service create $on_w1 --name poor --restart-condition none \
    --env COLOUR=blue --config site.conf busybox true
poor_says() { ctl service ps --no-trunc poor | grep -F "$1"; }
eventually 30 "fails, and says why" poor_says \
    "config site.conf: template: cannot evaluate 'secret \"own\"': the task has no secret with that target"
check "remove both" ctl service rm reader poor
eventually 20 "its files go with it" no_files
check "and the rest" ctl secret rm db-key.2
check "with the configs" ctl config rm app.conf site.conf
finish
