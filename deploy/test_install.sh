#!/bin/bash
# `make install` into an empty folder gives the expected tree, and systemd accepts the units.
. "$(dirname "$0")/../test/cluster/lib/test.sh"
cd "$(dirname "$0")/.." || exit 1
tree=$(mktemp -d)
trap 'rm -rf "$tree"' EXIT

check "install" make -s install DESTDIR="$tree" PREFIX=/usr
for p in managerd agentd ctl; do
    check "$p is a program" test -x "$tree/usr/bin/$p"
    check "$p runs from there" "$tree/usr/bin/$p" --version
done
check "the kernel's limits are installed" test -s "$tree/usr/lib/sysctl.d/60-skep.conf"
check "ctl finds the installed API server" sh -c "'$tree/usr/bin/ctl' api 2>&1 | grep -q 'nowhere to listen'"
says_not "ctl loads no HTTP library at its start" 'microhttpd|libcurl' ldd "$tree/usr/bin/ctl"
check "skep-tar is installed" test -x "$tree/usr/libexec/skep/skep-tar"
refuses "the floating hooks run from there" "Usage: skep-floating" "$tree/usr/libexec/skep/skep-floating"
says_not "agentd loads no libarchive" libarchive ldd "$tree/usr/bin/agentd"
check "the gate is installed" test -x "$tree/usr/libexec/skep/skep-gate"
refuses "the gate needs nothing of an image" "not a dynamic" ldd "$tree/usr/libexec/skep/skep-gate"
for page in man1/ctl.1 man8/managerd.8 man8/agentd.8; do
    check "$page is there" test -s "$tree/usr/share/man/$page"
    prints_nothing "$page is well-formed" sh -c "man --warnings -E UTF-8 -l -Tutf8 -Z '$tree/usr/share/man/$page' >/dev/null"
done
check "bash completion parses" bash -n "$tree/usr/share/bash-completion/completions/ctl"
# Completes the last word of a command line, given as bash splits it.
completes() {
    bash -c '. "$0"; COMP_WORDS=("$@") COMP_CWORD=$(($# - 1)); _ctl; echo "${COMPREPLY[*]}"' \
        "$tree/usr/share/bash-completion/completions/ctl" "$@"
}
check "bash completes a command" test "$(completes ctl service cr)" = create
check "bash completes behind --host=x" test "$(completes ctl --host = x service cr)" = create
check "bash completes behind -H m1:2377" test "$(completes ctl -H m1 : 2377 service cr)" = create
check "bash completes --mode=g" test "$(completes ctl service create --mode = g)" = "global global-job"
check "the schema for editors is there" test -s "$tree/usr/share/skep/x-skep.schema.json"
check "zsh completion is there" test -s "$tree/usr/share/zsh/site-functions/_ctl"
check "fish completion is there" test -s "$tree/usr/share/fish/vendor_completions.d/ctl.fish"
for u in skep-managerd:managerd skep-agentd:agentd "skep-metrics@:ctl --timeout 5s metrics --http" "skep-api:ctl api" \
    "skep-api-read-only:ctl api" "skep-api-tls:ctl api" \
    "skep-ui:ctl ui --address-file /var/lib/skep-ui/address [$]OPTIONS"; do
    program=${u#*:} u=${u%%:*}
    unit=$tree/usr/lib/systemd/system/$u.service
    check "$u starts the installed program" grep -q "^ExecStart=/usr/bin/$program\$" "$unit"
    says_not "$u has no blanks left to fill" '@[A-Z]*@' cat "$unit"
    # systemd-analyze wants the program where the unit says it is.
    sed "s,=/usr/bin/,=$tree/usr/bin/," "$unit" >"$tree/$u.service"
    prints_nothing "systemd accepts $u" systemd-analyze verify --man=no "$tree/$u.service"
done
check "the page is read-only and on loopback" grep -qx 'Environment="OPTIONS=--listen 127.0.0.1:8377"' "$tree/skep-ui.service"
check "the page's token stays out of the journal" grep -qx StandardOutput=null "$tree/skep-ui.service"
cp "$tree"/usr/lib/systemd/system/skep-*.socket "$tree"
for u in skep-metrics skep-api skep-api-read-only skep-api-tls; do
    prints_nothing "systemd accepts $u.socket" systemd-analyze verify --man=no "$tree/$u.socket"
done
prints_nothing "systemd accepts the proxy's units" systemd-analyze verify --man=no "$tree"/usr/lib/systemd/system/skep-proxy.{path,service}
check "agentd activates the proxy's path unit" grep -q '^Wants=.* skep-proxy.path' "$tree/skep-agentd.service"
# reserves LIST: prints what the agent's unit makes of a list of reserved ports, in a network namespace.
reserves() {
    local file=/proc/sys/net/ipv4/ip_local_reserved_ports step
    step=$(sed -n 's/[$][$]/$/g; s/^ExecStartPre=-//p' "$tree/skep-agentd.service")
    unshare -rn sh -c "echo $1 >$file && $step && $step && cat $file"
}
same "the agent's unit reserves the tunnels' ports" 51820-51999 "$(reserves '')"
same "it keeps the ports that others have reserved" 8080,51820-51999,60000 "$(reserves 8080,60000)"
says_not "no file replaces that list" reserved_ports cat "$tree"/usr/lib/sysctl.d/*
# upgraded ENABLED: what the package makes of the port of an installed 0.1.0.
upgraded() {
    local old
    old=$(mktemp -d "$tree/old.XXXX")
    mkdir -p "$old/usr/lib/systemd/system" "$old/etc/systemd/system"
    printf '[Socket]\nListenStream=9323\n[Install]\nWantedBy=sockets.target\n' >"$old/usr/lib/systemd/system/skep-metrics.socket"
    [ "$1" = no ] || systemctl -q --root="$old" enable skep-metrics.socket
    DPKG_ROOT=$old sh deploy/deb_preinst.sh upgrade 0.1.0 || return
    find "$old/etc" -path '*/skep-metrics.socket.d/*.conf' -exec grep -h 'ListenStream=.' {} +
}
check "Prometheus has a port that is not the engine's" grep -qx ListenStream=4781 "$tree/usr/lib/systemd/system/skep-metrics.socket"
check "an upgrade keeps the port that is in use" test "$(upgraded yes)" = ListenStream=9323
prints_nothing "an upgrade changes one that is not" upgraded no
# edited SOCKETS: what of an edited skep-api is there for port 2376 after an upgrade.
edited() {
    local old
    old=$(mktemp -d "$tree/old.XXXX")
    mkdir -p "$old/usr/lib/systemd/system" "$old/etc/systemd/system/skep-api.service.d"
    printf '[Service]\n%s\n' "$1" >"$old/usr/lib/systemd/system/skep-api.service"
    echo '[Service]' >"$old/etc/systemd/system/skep-api.service.d/override.conf"
    DPKG_ROOT=$old sh deploy/deb_preinst.sh upgrade 0.2.0 || return
    find "$old/etc" -path '*/skep-api-tls.service.d/*' -printf '%f\n'
}
check "an upgrade keeps what was set for the one service that had all sockets" test "$(edited Sockets=skep-api.socket)" = override.conf
prints_nothing "one from there on does not" edited Type=notify
prints_nothing "nothing unexpected is installed" eval "find $tree/usr -type f | matches -vE \
    '/share/skep/(source\.tar\.gz|x-skep\.schema\.json|ansible/.*\.(yml|py|ini|sh|j2))\$|/bin/(managerd|agentd|ctl)\$|/libexec/skep/skep-(gate|api|tar|floating)\$|/man[18]/[a-z-]+\.[18]\$|/completions/ctl\$|/_ctl\$|/ctl\.fish\$|/skep-(managerd|agentd|metrics@|api|api-read-only|api-tls|ui|proxy)\.service\$|/skep-proxy\.path\$|/skep-(metrics|api|api-read-only|api-tls)\.socket\$|/sysctl\.d/60-skep\.conf\$'"
echo '.TH "CTL-OTHER" "1"' >"$tree/usr/share/man/man1/ctl-other.1"
echo m1 >"$tree/usr/share/skep/ansible/hosts.ini"
check "uninstall beside a user's inventory" make -s uninstall DESTDIR="$tree" PREFIX=/usr
check "it has kept the inventory" rm "$tree/usr/share/skep/ansible/hosts.ini"
check "uninstall" make -s uninstall DESTDIR="$tree" PREFIX=/usr
same "it leaves only another program's file" ctl-other.1 "$(find "$tree/usr" \( -type f -o -name 'skep*' \) -printf '%f\n')"
check "it can be repeated" make -s uninstall DESTDIR="$tree" PREFIX=/usr
finish
