# A laptop that has only the client, and empty hosts that it reaches with SSH, for the tests of the `cluster` commands.
# Sourced after test.sh. PROOF_PACKAGES may name a folder with skep and skep-client for Debian 12, instead of `make deb`.
. "$here/lib/machines.sh"
. "$here/lib/shop.sh"
root=$here/../..
MACHINES=$(mktemp -d -p /run)
trap machines_down EXIT

# laptop COMMAND: runs it in the shop's folder, as a user without privileges.
laptop() { on laptop "cd /home/dev/shop && runuser -u dev -- env ${SHOP_IMAGES[*]} sh -c ${1@Q}"; }
lab() { laptop "${*@Q}"; } # for ask.sh and shop.sh
has_file() { compgen -G "$MACHINES/$1/root$2" >/dev/null; }
has_joined() { has_file "$1" /var/lib/skep/identity/node.pem; }
version_on() { on "$1" "dpkg-query -W -f '\${Version}' skep"; }
roles() { nodes | sed -E 's/Leader|Reachable/manager/' | sort | xargs; }
load_images() { on "$1" docker load -q <"$("$here/images/build.sh")"; }
package_options() { laptop "printf -- '--package %s ' $1/skep_*.deb"; }
cluster() { laptop "ctl cluster $1 $(package_options /srv/packages) ${*:2}"; }

set_up_host() {
    on "$1" sh -e <<SCRIPT
echo 'deb [trusted=yes] file:/srv/packages ./' >/etc/apt/sources.list
echo '127.0.0.1 localhost $1' >/etc/hosts
: >/etc/resolv.conf
useradd -m -p '*' admin && cp -r /root/.ssh /home/admin && chown -R admin /home/admin
echo 'admin ALL=(ALL) NOPASSWD: ALL' >/etc/sudoers.d/admin
! command -v dockerd
SCRIPT
}

set_up_laptop() {
    local disk=$MACHINES/laptop/root packages=("$root"/build/packages/*+debian12_"$(dpkg --print-architecture)".deb)
    [ -z "${PROOF_PACKAGES:-}" ] || packages=("$PROOF_PACKAGES"/*.deb)
    mkdir -p "$disk"/{srv/packages,home/dev/.ssh}
    cp "${packages[@]}" "$disk/srv/packages" && cp -r "$SHOP" "$disk/home/dev" &&
        sed -i "$SHOP_UNPROTECTED" "$disk/home/dev/shop/compose.yaml" &&
        cp "$MACHINES/key" "$disk/home/dev/.ssh/id_ed25519" || return 1
    on laptop sh -e <<'SCRIPT'
rm "$(command -v dockerd)"
: >/etc/resolv.conf
printf '%s\n' 'StrictHostKeyChecking accept-new' 'LogLevel ERROR' 'Host third' 'HostName 10.78.0.3' 'User root' >/home/dev/.ssh/config
useradd dev && chown -R dev /home/dev
dpkg -i /srv/packages/skep-client_*+debian12_*.deb
SCRIPT
}

# laptop_up HOST[:SYSTEM]...: boots the hosts as 10.78.0.1, .2, …, and then the laptop. The system is debian12 by default.
laptop_up() {
    local host names=("${@%:*}")
    [ -n "${PROOF_PACKAGES:-}" ] || check "the packages for Debian 12" make -s -C "$root" deb || finish
    for host; do
        [[ $host = *:* ]] || host+=:debian12
        MACHINE_DISKS[${host%:*}]=$("$here/machines/empty_disk.sh" "${host#*:}") || report 1 "a disk for $host"
    done
    [ "$failed" -eq 0 ] && machines_up "${names[@]}" laptop
    report $? "the machines boot"
    [ "$failed" -eq 0 ] || finish
    for host in "${names[@]}"; do check "$host is empty" set_up_host "$host" || finish; done
    check "the laptop has only the client" set_up_laptop || finish
}

# firewall HOST [RULES]: replaces the host's rules for incoming packets.
firewall() {
    on "$1" nft -f - <<<"add table inet own; delete table inet own
        table inet own { chain in { type filter hook input priority 0; ${2:-} }; }"
}
