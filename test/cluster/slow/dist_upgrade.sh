#!/bin/bash
# The client of `make dist` upgrades the latest release's packages while the shop takes orders. None fails, and none is lost.
# Runs on Debian 12.
#   DIST  a folder with the files of `make dist`; see lib/dist.sh
# lab: own
# seconds: 1200
. "$(dirname "$0")/../lib/test.sh"
raise_session_priority
. "$here/lib/dist.sh"
. "$here/lib/releases.sh"
. "$here/lib/page.sh"
. "$here/lib/laptop.sh"
orders=$MACHINES/orders srv=$MACHINES/laptop/root/srv
trap 'customers_stop; machines_down' EXIT

lab() { in_switch env no_proxy='*' "${@:3}"; } # for the customers
ctl() { laptop "ctl ${*@Q}"; }
containers() { on h1 docker ps -q && on h2 docker ps -q && on h3 docker ps -q; }

build_packages() {
    needs_release "$LATEST_RELEASE"
    former=$("$old/ctl" --version | grep -oE '[0-9.]+$')
    check "the packages of $former" make -s -C "$old/../.." CFLAGS="$RELEASE_CFLAGS" deb || finish
    PROOF_PACKAGES=$old/../packages
}

open_shop() {
    local host
    check "$former creates a cluster" ctl cluster create root@10.78.0.{1,2,3} || finish
    says "of its own packages" "^$former\+debian12" version_on h1
    for host in h1 h2 h3; do check "$host has the public images" load_images $host; done
    check "and deploys its shop" ctl compose up -d --scale front=2 || finish
    mkdir "$orders" && customers_start opening 10.78.0.{1,2,3}
    eventually 60 "customers order through every host" orders_flow || finish
    before=$(containers)
}

give_files() {
    cp "$DIST"/skep-client_*_linux_amd64.tar.gz "$srv" &&
        on laptop "chown -R dev /srv && mkdir -p /etc/sudoers.d && echo 'dev ALL=(ALL) NOPASSWD: ALL' >/etc/sudoers.d/dev"
}

# upgrades PERIOD PACKAGE TEXT COMMAND: the command prints the text, and leaves every host running that package.
upgrades() {
    local host
    customers_begin "$1"
    says "the upgrade succeeds: $1" "$3" laptop "set -e; cd /srv; $4" || finish
    for host in h1 h2 h3; do
        same "$host has the package" "$(dpkg-deb -f "$2" Version)" "$(version_on $host)"
        # shellcheck disable=SC2016 # the host expands it
        check "its daemons run it" on $host 'for d in managerd agentd; do
            [ "/proc/$(systemctl show -P MainPID skep-$d)/exe" -ef /usr/bin/$d ] || exit; done'
    done
    same "the containers were not touched" "$before" "$(containers)"
    period_holds "$1"
}

needs_dist
build_packages
SHOP=$old/../../deploy/examples/shop
laptop_up h1 h2 h3
open_shop
check "the laptop gets the new files" give_files || finish
package=$(echo "$DIST"/skep_*_amd64.deb)
upgrades from-release "$package" "replaces $former\+debian12" "$(commands docs/how-to/upgrade.md 'From your workstation' 1)"
laptop 'echo "# second release" >>app/api.py'
check "the new client updates the shop" ctl compose up -d --build --scale front=2
customers_stop
prints_nothing "no request failed after the upgrade" orders_failures 'after-*'
prints_nothing "the database has all $(orders_taken) orders" orders_lost
prints_nothing "no host has a compiler" find "$MACHINES"/h[123]/root/usr/bin -name gcc
finish
