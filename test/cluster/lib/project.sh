# A Compose project in the folder $dir of m1. Sourced after test.sh.
# shellcheck disable=SC2154,SC2016 # the test sets dir; the host's shell expands $1
in_project() { lab exec m1 env -C "$dir" "$@"; }
compose() { in_project timeout 240 ctl compose "$@"; }
# put FILE: writes standard input to a file of the project.
put() { lab exec m1 sh -c 'mkdir -p "$(dirname "$1")" && cat >"$1"' sh "$dir/$1"; }
# inside SERVICE LINE: runs a line of shell in the service's first replica.
inside() { compose exec -T "$1" sh -c "$2" </dev/null; }
node_of() { compose ps "$1" --format '{{.Node}}' | sort -u | xargs; }
