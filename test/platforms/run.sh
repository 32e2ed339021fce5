#!/bin/bash
# Builds and tests Skep in a Debian 13 of its own; with --all, also for arm64 and with the playbook. See README.md here.
# `build`, `unit` and `clusters` run one stage, as test/check_all.sh does.
set -u
cd "$(dirname "$0")/../.." || exit 1
. test/parts.sh
jobs=$(nproc)
export SKEP_LAB_DIR=${SKEP_LAB_DIR:-/run/skep-$$}-platforms

on13="deploy/debian_root.sh debian13"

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

# Debian 13 has no lexicon, but Debian 12's packages of it are pure Python. Without them, its tests would be skipped there.
install_lexicon() {
    deploy/debian_root.sh debian13 dpkg -s lexicon 2>/dev/null | grep -q 'ok installed' && return
    env -C build/debian13 apt-get -qq -o APT::Sandbox::User=root download lexicon python3-lexicon &&
        deploy/debian_root.sh debian13 sh -ec 'apt-get -qq update
            DEBIAN_FRONTEND=noninteractive apt-get install -qy --no-install-recommends ./build/*lexicon_*.deb \
                publicsuffix python3-boto3 python3-dnspython knot'
}

export -f build12 install_lexicon # part runs programs, not functions

stage_build() {
    local part_always=1
    part_in "$on13" "13 packages" sh -c 'make -s deps-platform && test/cluster/images/build.sh' &&
        part "13 node" test/platforms/lend_node.sh debian13 &&
        part "12 build" bash -c "build12 $jobs" &&
        part_in "$on13" "13 build" sh -c "make -s -j$jobs all && make -s deb && make -s -j$jobs unit-plain-programs"
}

stage_unit() {
    ! grep -qx VERSION_CODENAME=bookworm /etc/os-release || part_always=1 part "13 lexicon" bash -c install_lexicon
    part_in "$on13" "13 unit" make -s unit-plain
}

stage_clusters() {
    local containerd="$on13 env LAB_IMAGE_STORE=containerd"
    # The gate runs the other steps of the demo, which do not depend on the engine and its image store.
    part_in "$containerd" "13 demo" env DEMO_STEPS="cluster images deploy https order move scale worker_loss books" \
        PATIENCE=3 make -s demo
    part_in "$containerd" "13 containerd" test/cluster/run.sh -j 2 test_registry.sh test_registry_failover.sh test_engine_data.sh \
        test/platforms/test_image_snapshots.sh &
    part_in "$on13 env DEBIAN12_BUILD=build/debian12-bundle" "13 overlay2" \
        env SKEP_LAB_DIR="$SKEP_LAB_DIR-mixed" test/cluster/run.sh -j 1 test/platforms/test_mixed.sh
    wait
}

case ${1:-} in
build) stage_build || touch "$logs/no-debian13"; summary ;;
unit | clusters) [ -e "$logs/no-debian13" ] || "stage_$1"; summary ;; # a build that failed is not tried again
'' | --all) ;;
*) echo "usage: $0 [--all | build | unit | clusters]" >&2 && exit 2 ;;
esac
stage_build || summary
stage_unit
stage_clusters
if [ "${1:-}" = --all ]; then
    part_in "$on13" "13 pause" test/cluster/run.sh test_volume_pause.sh
    part_in "test/platforms/cgroup2.sh $on13" "13 cgroup v2" test/cluster/run.sh test_volume_pause.sh
    part_in test/platforms/cgroup2.sh "12 cgroup v2" test/cluster/run.sh test_volume_pause.sh
    part "arm64 unit" make -s unit-arm64
    part playbook test/platforms/emulate.sh test/platforms/test_playbook.sh
fi
summary
