# Binaries of earlier releases, built from the history of this repository. Sourced.
# test/analyze.sh lints what is new since the latest.
# Only the tests in test/cluster/slow use other releases than the latest, so that `make check-all` builds just one.
RELEASE_0_1=d892eec
RELEASE_0_2=a46f1a8
RELEASE_0_3=e52eb085
RELEASE_0_4=e53357ef
RELEASE_0_5=67e7b18e
RELEASE_0_6=18c5dd6d
LATEST_RELEASE=$RELEASE_0_6
RELEASE_CFLAGS='-std=gnu11 -O0 -w -fPIE $(PKG_CFLAGS)' # Without optimization a release builds in a third of the time.

# build_latest_release: builds it if the history has it.
build_latest_release() {
    ! git -C "$here" cat-file -e "$LATEST_RELEASE^{commit}" 2>/dev/null || release_build "$LATEST_RELEASE"
}

# needs_release COMMIT: sets `old` to the folder with the release's binaries, or ends the test. Only a clone whose history is
# too short skips the test; a build that fails is a failure.
needs_release() {
    if ! git -C "$here" cat-file -e "$1^{commit}" 2>/dev/null; then
        skip "the history does not reach back to $1"
    elif old=$(release_build "$1" 2>&1); then
        return
    else
        report 1 "the release $1 builds: $old"
    fi
    finish
    exit
}

# release_build COMMIT [optimized]: prints the folder with its binaries, built once per clone. Fails, and says why, where the
# history is too short. The releases up to 0.2.0 compile on Debian 12 only, so other systems build them in a Debian 12
# of their own and run them with its libraries.
release_build() {
    local root
    root=$(cd "$here/../.." && pwd)
    mkdir -p "$root/build"
    # Several tests may ask for one release at the same time.
    { flock 9 && release_build_locked "$@" 9>&-; } 9>"$root/build/release-$1.lock"
}
release_build_locked() {
    local dir said targets=(programs) name=$1${2:+-$2} flags=(CFLAGS="$RELEASE_CFLAGS")
    [ -z "${2:-}" ] || flags=()
    flags+=(WARNINGS=-w) # A later compiler has new warnings, which are errors in early releases.
    case $1 in "$RELEASE_0_1" | "$RELEASE_0_2") targets=(build/release/{managerd,agentd,ctl,skep-gate}) ;; esac
    dir=$root/build/released/$name
    if ! grep -qx VERSION_CODENAME=bookworm /etc/os-release; then
        dir=$root/build/debian12/released/$name/bundle
        # shellcheck disable=SC2016
        [ -d "$dir" ] || said=$("$root/deploy/debian_root.sh" debian12 bash -c 'here=$PWD/test/cluster
            . "$here/lib/releases.sh" && deploy/deps.sh git libc6-dev && built=$(release_build "$1" "$2") &&
            test/platforms/bundle.sh "$built" "build/released/$3/bundle"' - "$1" "${2:-}" "$name" 2>&1) ||
            { echo "$said" >&2 && return 1; }
        echo "$dir"
        return
    fi
    if [ ! -x "$dir/build/release/agentd" ]; then
        git -C "$root" cat-file -e "$1^{commit}" 2>/dev/null || { echo "the history does not reach back to $1" >&2 && return 1; }
        rm -rf "$dir" && mkdir -p "$dir" && git -C "$root" archive "$1" | tar x -C "$dir" &&
            make -s -C "$dir" deps DEB_TEST= >/dev/null &&
            make -s -C "$dir" -j"$(nproc)" "${flags[@]}" "${targets[@]}" >/dev/null ||
            return 1
    fi
    echo "$dir/build/release"
}
