# Gives hosts a local repository of updates, and starts those again that have rebooted. Sourced after test.sh by the tests of
# `cluster patch`. The caller has set `work`, and defines `on HOST COMMAND`, `is_off HOST`, `switch_on HOST` and `laptop COMMAND`.
# shellcheck disable=SC2154 # work is the caller's
HOSTS=(m1 m2 m3)

# package NAME VERSION [POSTINST]: adds it to the repository, with the files in $work/tree.
package() {
    local tree=$work/tree
    mkdir -p "$tree/DEBIAN" "$work/updates" &&
        printf '%s\n' "Package: $1" "Version: $2" 'Architecture: all' 'Maintainer: Skep <maintainers@skep.invalid>' \
            "Depends: ${DEPENDS:-dpkg}" 'Description: an update for a test' >"$tree/DEBIAN/control" &&
        printf '#!/bin/sh\n%s\n' "${3:-}" | install /dev/stdin "$tree/DEBIAN/postinst" &&
        rm -f "$work/updates/$1"_* && dpkg-deb --root-owner-group -b "$tree" "$work/updates" >/dev/null && rm -r "$tree"
}

# publish [HOST...]: the other hosts keep their former repository.
# shellcheck disable=SC2120 # the tests name hosts
publish() {
    local host
    (cd "$work/updates" && dpkg-scanpackages . >Packages 2>/dev/null) || return
    for host in "${@:-${HOSTS[@]}}"; do
        tar -C "$work" -c updates | on "$host" 'rm -rf /var/cache/updates /etc/apt/sources.list.d && tar -C /var/cache -x &&
            echo "deb [trusted=yes] file:/var/cache/updates ./" >/etc/apt/sources.list && sync' || return
    done
}

# install_first NAME...: installs version 1 of these packages everywhere.
install_first() {
    local name host
    for name; do package "$name" 1 || return; done
    publish || return
    for host in "${HOSTS[@]}"; do on "$host" 'dpkg -i /var/cache/updates/*.deb && sync' </dev/null || return; done
}

versions_of() { local host && for host in "${HOSTS[@]}"; do on "$host" "dpkg-query -W -f '\${Version}\n' $1" </dev/null; done | xargs; }

# A machine of the tests ends instead of rebooting, so this starts it again, unless $work/HOST.stays-off exists.
# Each shutdown adds a line to $work/boots, and a line to $work/overlaps if another host is off too.
power_start() {
    local host
    touch "$work"/{powered,boots,overlaps}
    for host in "${HOSTS[@]}"; do
        while [ -e "$work/powered" ]; do
            sleep 0.5
            is_off "$host" || continue
            echo "$host" >>"$work/boots"
            compgen -G "$work/*.off" >>"$work/overlaps"
            touch "$work/$host.off"
            while [ -e "$work/$host.stays-off" ] && [ -e "$work/powered" ]; do sleep 0.5; done
            [ ! -e "$work/powered" ] || switch_on "$host" >>"$work/power.log" 2>&1
            rm "$work/$host.off"
        done </dev/null &
        power+=($!)
    done
}
power=()
power_stop() { rm -f "$work/powered" && { [ ${#power[@]} -eq 0 ] || wait "${power[@]}"; }; }
# boots: prints the hosts that have shut down since the last call.
boots() { sort "$work/boots" | xargs && : >"$work/boots"; }

# patch_start NAME [OPTION...]: starts a run in a process group of its own. It prints to $work/NAME.log.
patch_start() {
    rm -f "$work/$1.pid"
    laptop "exec setsid -w sh -c 'echo \$\$ >$work/$1.pid; exec ctl cluster patch ${*:2}'" </dev/null >"$work/$1.log" 2>&1 &
    until [ -s "$work/$1.pid" ]; do sleep 0.1; done
}
patch() { laptop "ctl cluster patch $*" </dev/null 2>&1 | tee -a "$work/runs.log" && return "${PIPESTATUS[0]}"; }
first_host() { laptop "ctl cluster patch --dry-run --format '{{.Hostname}}'" </dev/null 2>/dev/null | head -n 1; }
