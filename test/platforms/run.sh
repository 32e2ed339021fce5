#!/bin/bash
# Builds and tests Skep in a Debian 13 of its own; with --all, also for arm64 and with the playbook. See README.md here.
# --build only builds, when nothing else wants the processors; --no-build runs the tests after that.
set -u
cd "$(dirname "$0")/../.." || exit 1
. test/parts.sh
jobs=$(nproc)
export SKEP_LAB_DIR=${SKEP_LAB_DIR:-/run/skep-platforms-$$}

on13=(deploy/debian_root.sh debian13)

# Leaves the programs of Debian 12 where the Debian 13 system finds them, as build/debian12-bundle.
build12() {
    local bundle=build/debian13/debian12-bundle jobs=$1
    if grep -qx VERSION_CODENAME=bookworm /etc/os-release; then
        make -s -j"$jobs" programs && test/platforms/bundle.sh build/release $bundle
    else
        deploy/debian_root.sh debian12 sh -c "make -s -j$jobs deb && test/platforms/bundle.sh build/release build/bundle" &&
            rm -rf $bundle && cp -r build/debian12/bundle $bundle
    fi
}

# build13 [PREFIX...]: the prefix applies to compiling only, because a download that gets no processor time fails.
build13() {
    part "13 packages" "${on13[@]}" make -s deps-platform &&
        part "13 build" "$@" "${on13[@]}" sh -c "make -s -j$jobs all && make -s deb && make -s -j$jobs unit-plain-programs"
}

case ${1:-} in
--build) build13 chrt --idle 0; summary; exit ;;
--no-build) ;;
*) build13 || { summary; exit; } ;;
esac
# Without sanitizers most unit tests wait more than they compute.
part "13 unit" "${on13[@]}" env UNIT_JOBS=$((2 * jobs)) make -s -j"$jobs" unit-plain
part "13 overlay2" "${on13[@]}" make -s demo
export -f build12 # part runs programs, not functions
part "12 build" bash -c "build12 $jobs"
# The other steps of the demo do not depend on the image store.
part "13 containerd" "${on13[@]}" env LAB_IMAGE_STORE=containerd DEBIAN12_BUILD=build/debian12-bundle \
    DEMO_STEPS="cluster images deploy order move scale worker_loss books" \
    test/cluster/run.sh test_demo.sh test_registry.sh test_engine_data.sh test/platforms/test_mixed.sh
if [ "${1:-}" = --all ]; then
    part "13 pause" "${on13[@]}" test/cluster/run.sh test_volume_pause.sh
    part "13 cgroup v2" test/platforms/cgroup2.sh "${on13[@]}" test/cluster/run.sh test_volume_pause.sh
    part "12 cgroup v2" test/platforms/cgroup2.sh test/cluster/run.sh test_volume_pause.sh
    part "arm64 unit" make -s unit-arm64
    part playbook test/platforms/emulate.sh test/platforms/test_playbook.sh
fi
summary
