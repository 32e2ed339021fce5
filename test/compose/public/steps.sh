# The steps that a public project takes. Each ends by reading all notes back through the application and adding one.
# `under` is skep or compose, and `notes` lists what the application has acknowledged.

compose() {
    local program=(ctl compose)
    [ "$under" = skep ] || program=("$COMPOSE")
    in_project timeout 600 "${program[@]}" "$@" </dev/null
}
succeeds() { check "$project: $*" compose "$@"; }

read_notes() { "${client}_read" >"$answer"; }
shows() { read_notes && grep -w "$1" "$answer"; }

# keeps_notes AFTER: goes on with the notes that it finds, so that a loss is reported once.
keeps_notes() {
    local found note=note-$((1000 + passed + failed))
    eventually 40 "$project: answers after $1" read_notes || return
    found=$(grep -xE 'note-[0-9]+' "$answer" | sort -u | xargs)
    same "$project: has its $(wc -w <<<"$notes") notes after $1" "notes: $notes" "notes: $found"
    eventually 40 "$project: stores another" "${client}_write" "$note" && notes=${found:+$found }$note
}

# inspect SERVICE TEMPLATE: prints the host and these facts for each running container of the service.
inspect() {
    local host id ids
    for host in m1 w1 w2; do
        ids=$(lab docker $host ps -q -f status=running -f "label=com.docker.compose.project=$project" \
            -f "label=com.docker.compose.service=$1") || return
        for id in $ids; do
            lab docker $host inspect -f "$host $2" "$id"
        done
    done
}
process_of() { inspect "$1" '{{.State.Pid}}'; }
runs() { [ "$(process_of "$1" | wc -l)" -eq "${2:-1}" ]; }
has_left() { lacks "^$2\\b" process_of "$1"; }
has_health() { inspect "$store" '{{.State.Health.Status}}' | grep -w "$1"; }
signal() { lab exec "${2% *}" kill "-$1" "${2#* }"; }

step_command() {
    succeeds "$@"
    keeps_notes "$*"
}

# Compose restarts all containers at once, and nginx exits if its backend has no name at that moment.
step_restart() {
    succeeds restart
    [ "$under" = skep ] || succeeds start
    keeps_notes restart
}

step_stop() {
    succeeds stop
    prints_nothing "$project: $store has stopped" process_of "$store"
    step_command start
}

step_crash() {
    local process
    process=$(process_of "$1")
    check "$project: $1 is killed" signal KILL "$process"
    eventually 20 "$project: its process is gone" has_left "$1" "$process"
    compose config --format json | jq -e --arg name "$1" '.services[$name].restart' >/dev/null || succeeds start "$1"
    eventually 40 "$project: $1 runs again" runs "$1"
    keeps_notes "a crash of $1"
}

step_restart_engines() {
    check "$project: the engines restart" xargs -P 3 -n 1 sh -c 'lab stop "$0" dockerd && lab start "$0" dockerd' <<<'m1 w1 w2'
    [ "$under" = skep ] || succeeds start
    keeps_notes "a restart of the engines"
}

# step_edit FILE COMMAND...: writes in place, because a bind mount of a file would not follow a rename.
step_edit() {
    local version=version-$((1000 + passed + failed))
    put_lines "$1" "$(in_project sed "s/version-[0-9]*/$version/" "$1")"
    succeeds "${@:2}"
    eventually 20 "$project: the edit of $1 takes effect" shows "$version"
    keeps_notes "that edit"
}

# step_edit_env VARIABLE VARIABLE-IN-THE-CONTAINER
step_edit_env() {
    in_project sed -i "s/^$1=.*/$1=edited/" .env
    succeeds up -d
    says "$project: the edit of .env takes effect" "^$2=edited$" compose exec -T "$store" env
    keeps_notes "an edit of .env"
    in_project cp "$(public_file .env)" .env
    step_command up -d
}

# step_new_image SERVICE IMAGE
step_new_image() {
    put_lines rebuilt/Dockerfile "FROM $2" "ENV REBUILT_FOR=$project"
    docker_build "$2" rebuilt
    succeeds up -d
    says "$project: $1 has the rebuilt image" "^REBUILT_FOR=$project$" compose exec -T "$1" env
    keeps_notes "a new image"
}

step_scale() {
    local count
    for count in 3 1; do
        step_command up -d --scale "$1=$count"
        eventually 20 "$project: $1 has $count replicas" runs "$1" $count
    done
}

step_fail_check() {
    local process
    process=$(process_of "$store")
    signal STOP "$process"
    eventually 70 "$project: $store is unhealthy while it is frozen" has_health unhealthy
    signal CONT "$process"
    eventually 30 "$project: it becomes healthy again" has_health healthy
    same "$project: it was not restarted" "$process" "$(process_of "$store")"
    keeps_notes "a failing check"
}

# The host returns before the notes are read, because a service with a bind cannot run elsewhere.
step_drain() {
    local host
    [ "$under" = skep ] || return 0
    read -r host _ < <(process_of "$1")
    check "$project: $host is drained" ctl node update --availability drain "$host"
    eventually 60 "$project: $1 leaves it" has_left "$1" "$host"
    [ "$storage" = bind ] || eventually 60 "$project: $1 runs on another host" runs "$1"
    check "$project: $host is active again" ctl node update --availability active "$host"
    keeps_notes "a drain of $1"
}

step_down() {
    succeeds down
    [ "$storage" != anonymous ] || notes=''
    succeeds up -d
    keeps_notes "down and up"
}

step_renew() {
    [ "$storage" != anonymous ] || notes=''
    step_command up -d -V
}

step_delete() {
    succeeds down -v
    [ "$storage" = bind ] || notes=''
    succeeds up -d
    keeps_notes "down -v and up"
}

# A container of Compose with `restart: always` must not come back with its engine.
step_take_over() {
    under=compose step_command up -d || return
    refuses "$project: up beside Compose names the way to move over" --take-over compose up -d || return
    step_command up -d --take-over && step_restart_engines || return
    check "$project: $store runs once" runs "$store"
    step_drain "$store"
}
