#!/bin/bash
# Builds Skep with conda-forge's mbedTLS 4, which has no locks of its own. Then runs the tests of common/tls, forms a cluster
# with the latest release, and opens the disks and backups of all releases. `build` and `test` run one stage.
set -u
cd "$(dirname "$0")/../.." || exit 1
[[ ${1:-} =~ ^(build|test|)$ ]] || { echo "usage: $0 [build | test]" >&2 && exit 2; }
here=$PWD/test/cluster
. test/parts.sh
. test/cluster/lib/releases.sh
prefix=${SKEP_TOOLS:-/var/cache/skep-tools}/mbedtls4
built=build/release/mbedtls4
export SKEP_LAB_DIR=${SKEP_LAB_DIR:-/run/skep-$$}-tls4

is_installed() { [ -e "$prefix/lib/libtfpsacrypto.a" ]; }

# links_version_4 FOLDER: every program contains a function that is new in 4.1, and shares none with another version.
# shellcheck disable=SC2317
links_version_4() {
    local program
    for program in managerd agentd ctl skep-api unit; do
        echo "$program"
        nm "$1/$program" | grep -i ' t mbedtls_pk_get_key_type$' || return 1
        ! nm -D "$1/$program" | grep -E ' (mbedtls|psa)_' || return 1
    done
}
export -f links_version_4 # part runs programs, not functions

stage_build() {
    local part_always=1 program
    rm -f $built/complete
    is_installed || part "tls4 install" micromamba create -y -p "$prefix" -c conda-forge mbedtls=4.1 || return
    part "tls4 build" make -s -j"$(nproc)" MBEDTLS4="$prefix" mbedtls4-programs &&
        part "tls4 links" bash -c "links_version_4 $built" || return
    # The lab also needs these, which use no cryptography.
    for program in skep-gate skep-tar wget udp_echo http_load; do ln -f "build/release/$program" $built/ || return; done
    build_latest_release >/dev/null
    touch $built/complete
}

stage_test() {
    local old tests=(test_released{,_v3,_v{4,5,6}{,_recovery}}.sh)
    [ -e $built/complete ] || { part "tls4 test" sh -c "echo '$0 build has to pass first' && false"; return; }
    part "tls4 unit" env UNIT_TIMES=build/times/unit-mbedtls4.tsv test/run_unit.sh $built/unit
    if old=$(release_build "$LATEST_RELEASE"); then
        tests+=(test/platforms/test_mixed.sh)
    else
        skip_part "tls4 mixed" "the latest release cannot be built"
    fi
    part_in "env SKEP_BUILD=$built DEBIAN12_BUILD=${old#"$PWD/"} NEWER_MBEDTLS=4" "tls4 clusters" test/cluster/run.sh -j 2 "${tests[@]}"
}

if ! is_installed && ! command -v micromamba >/dev/null; then
    skip_part "tls4 ${1:-all}" "micromamba is missing, which installs mbedTLS 4 from conda-forge"
elif [ $# -gt 0 ]; then
    "stage_$1"
else
    stage_build && stage_test
fi
summary
