#!/bin/bash
# Ten public Compose projects keep their data and their traffic in ordinary use, and two move over from Docker Compose.
# PUBLIC_PROJECTS names the folder with their files, and PROJECTS chooses some; see test/compose/README.md.
# lab: own
# seconds: 3000
. "$(dirname "$0")/../lib/test.sh"
. "$here/../compose/lib.sh"
. "$compose_tests/public/apps.sh"
. "$compose_tests/public/projects.sh"
. "$compose_tests/public/steps.sh"

[ -n "${PUBLIC_PROJECTS:-}" ] || { skip "set PUBLIC_PROJECTS to a checkout of github.com/docker/awesome-compose" && finish; }
need_compose
under=${UNDER:-skep}
all=$(compgen -A function project_ | sed 's/^project_//')
[ "$under" != skep ] || all+=' wordpress-mysql:take-over postgresql-pgadmin:take-over'
answer=$(mktemp)
trap 'rm -f "$answer"; lab down' EXIT

# public_file NAME: prints the path of the project's file, in a checkout or in a flat folder.
public_file() {
    realpath -qe "$PUBLIC_PROJECTS/$project/$1" || realpath -qe "$PUBLIC_PROJECTS/docker+awesome-compose+$project+$1"
}

load_images() {
    local archive
    archive=$("$here/images/build.sh" projects) && lab docker m1 load -q <"$archive"
}

# run_project NAME[:take-over]: a project that no longer answers takes no further steps.
run_project() {
    local project=${1%:take-over} dir store storage port=80 client=notes extra=() notes='' steps step words
    check "$project: is one of the projects" declare -F "project_$project" || return
    check "$project: has a Compose file in $PUBLIC_PROJECTS" public_file compose.yaml || return
    dir=/opt/projects/$project
    lab exec m1 sh -c 'rm -rf "$0" && mkdir -p "$0"' "$dir"
    put compose.yaml <"$(public_file compose.yaml)"
    ! public_file .env >/dev/null || put .env <"$(public_file .env)"
    "project_$project"

    steps=('command up -d' restart stop "command run --rm -T $store true" "crash $store" restart_engines
        'command up -d --force-recreate' "drain $store" "${extra[@]}" down renew delete)
    [ "$1" = "$project" ] || steps=(take_over)
    for step in "${steps[@]}"; do
        read -ra words <<<"step_$step"
        "${words[@]}" || { compose ps -a; compose logs --tail 5 | excerpt; break; }
    done
    [ "$1" = "$project" ] || under=compose succeeds down -t 1
    succeeds down -v -t 1
}

check "a cluster" lab up -m 1 -w 2 || finish
check "m1 has the images" load_images || finish
for host in m1 w1 w2; do check "$host serves Docker's API" start_api $host; done
results=()
for name in ${PROJECTS:-$all}; do
    failed_before=$failed
    run_project "$name"
    results+=("$name: $((failed - failed_before)) checks failed")
done
printf '%s\n' "${results[@]}"
finish
