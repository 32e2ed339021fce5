# Programs from conda-forge that tests need, kept in build/clients. Sourced after test.sh.
clients=$(realpath -m "$here/../../build/clients")

# need_from_conda FOLDER PACKAGE: installs it where test/compat/clients.sh does, or ends the test.
need_from_conda() {
    [ ! -e "$clients/$1/bin" ] || return 0
    command -v micromamba >/dev/null || { skip "this test needs micromamba, to install $2 from conda-forge" && finish; }
    micromamba create -y -q -p "$clients/$1" -c conda-forge "$2" || exit 1
}

need_compose() {
    [ -n "${COMPOSE:-}" ] || need_from_conda compose docker-compose=5
    export COMPOSE=${COMPOSE:-$clients/compose/bin/docker-compose}
}
