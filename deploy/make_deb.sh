#!/bin/sh
# make deb: the package skep has all that `make install` installs, and skep-client has the part for workstations.
# Each installs from its file alone, so they conflict instead of depending on each other.
# skep-client carries the hosts' packages of the same source that the output folder has, so that no host compiles it again.
# Usage: make_deb.sh VERSION+SYSTEM ARCH BUILD-FOLDER OUTPUT-FOLDER
# The system `linux` is that of `make dist`, which gets only skep, and sets SOURCE_DATE_EPOCH and the folder DIST_DOCS.
set -e
umask 022
version=$1 arch=$2 build=$3 output=${4%/} system=${1##*+}
maintainer='Skep maintainers <maintainers@skep.invalid>'
eval "$(dpkg-architecture -a "$arch" -s 2>/dev/null)" # for dpkg-shlibdeps and the name of strip
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# libraries_of PACKAGE: dpkg-shlibdeps reads a source package's control file; an empty one will do.
libraries_of() {
    mkdir -p "$work/debian"
    touch "$work/debian/control"
    (cd "$work" && dpkg-shlibdeps -O "$1"/usr/bin/* "$1"/usr/libexec/skep/* 2>/dev/null) | sed -n 's/^shlibs:Depends=//p' | grep .
}

# pack PACKAGE: reads the package's own control fields from standard input.
pack() {
    tree=$work/$1 doc=$work/$1/usr/share/doc/$1
    export SOURCE_DATE_EPOCH="$built" # the same build gives the same package
    full_version=$version.$(date -u -d "@$built" +%Y%m%d.%H%M%S)
    mkdir -p "$tree/DEBIAN" "$doc" "$output"
    install -D -m 0644 "deploy/lintian/$1" "$tree/usr/share/lintian/overrides/$1"
    cat CHANGELOG.md docs/earlier-releases.md | gzip -9n >"$doc/NEWS.gz"
    printf '%s (%s) unstable; urgency=medium\n\n  * NEWS.gz lists the changes.\n\n -- %s  %s\n' \
        "$1" "$full_version" "$maintainer" "$(date -u -R -d "@$built")" | gzip -9n >"$doc/changelog.gz"
    (cd "$tree" && find usr -type f -exec md5sum {} + | sort -k 2) >"$tree/DEBIAN/md5sums"
    cat >"$tree/DEBIAN/control" <<CONTROL
Package: $1
Version: $full_version
Architecture: $arch
Maintainer: $maintainer
Installed-Size: $(find "$tree/usr" -type f -printf '%s\n' | awk '{ kb += int(($1 + 1023) / 1024) } END { print kb }')
Section: admin
Priority: optional
Skep-Source: $source_id
$(cat)
CONTROL
    rm -f "$output/$1"_*+"${system}_$arch.deb" # the playbook takes the one that is there
    find "$tree" -exec touch -h -d "@$built" {} +
    DPKG_DEB_THREADS_MAX=1 dpkg-deb --root-owner-group -z1 --build "$tree" "$output/$1_${version}_$arch.deb" >/dev/null
    echo "$output/$1_${version}_$arch.deb"
}

usr=$work/skep/usr
make -s install DESTDIR="$work/skep" PREFIX=/usr ARCH="$arch"
mv "$usr/share/zsh/site-functions" "$usr/share/zsh/vendor-completions" # where Debian's zsh looks
"$DEB_HOST_GNU_TYPE-strip" --strip-unneeded --remove-section=.comment "$usr"/bin/* \
    "$usr/libexec/skep/skep-api" "$usr/libexec/skep/skep-gate" "$usr/libexec/skep/skep-tar"
# Some compilers, such as conda-forge's, make programs look for libraries in the compiler's own folder.
if readelf -d "$usr"/bin/* | grep -E -m 1 '\((RPATH|RUNPATH)\)' >&2; then
    echo "A package must take its libraries from the system alone. Build it with the system's compiler: make deb CC=/usr/bin/gcc" >&2
    exit 1
fi
gzip -9n "$usr"/share/man/man*/*
# Only names and contents count, because the bytes of the archive may depend on the versions of tar and gzip.
source_id=$({ tar -tf "$usr/share/skep/source.tar.gz" && tar -xOf "$usr/share/skep/source.tar.gz"; } | sha256sum | cut -c 1-16)
# A later build of the same version is an upgrade too, or apt would not install it. So is a build for a later
# release of Debian, whose name comes first in the version. Every file of the source counts, because all are in the package.
built=$(tar -tf "$usr/share/skep/source.tar.gz" --quoting-style=literal | sed '\,/$,d; s,^skep/,,' |
    xargs -d '\n' stat -c %Y "$build/managerd" "$build/agentd" "$build/ctl" "$build/skep-gate" "$build/skep-api" "$build/skep-tar" |
    sort -n | tail -n 1)

needs=$(libraries_of skep)
# After Debian 12, old names of time zones such as US/Eastern have their own package. Every leader must know the same names.
case $system in
debian12) ;;
linux)
    # Skep sets options that libcurl has from 7.85 on, which its symbols do not show.
    needs=$(echo "$needs" | sed -e 's/libcurl4 ([^)]*)/libcurl4 (>= 7.85)/' -e 's/$/, tzdata-legacy | tzdata-bookworm/')
    built=$SOURCE_DATE_EPOCH
    # With the source, this package's ctl would have a host compile, and so replace the release on all hosts.
    rm "$usr/share/skep/source.tar.gz"
    mkdir "$usr/share/doc" "$usr/share/skep/packages"
    cp -r "$DIST_DOCS" "$usr/share/doc/skep"
    ;;
*) needs="$needs, tzdata-legacy" ;;
esac
for script in preinst postinst prerm postrm; do install -D -m 0755 "deploy/deb_$script.sh" "$work/skep/DEBIAN/$script"; done
for unit in skep-managerd skep-proxy; do
    install -D -m 0755 deploy/needrestart/$unit.sh "$work/skep/etc/needrestart/restart.d/$unit.service"
    echo /etc/needrestart/restart.d/$unit.service
done >"$work/skep/DEBIAN/conffiles"
# drbd-utils is only suggested, because it recommends a mail server, which apt would then install on every host.
pack skep <<CONTROL
Depends: $needs, nftables, iproute2, rsync, tzdata
Recommends: docker.io | docker-ce, haproxy, uacme, ca-certificates, restic, openssh-client, e2fsprogs, python3
Suggests: docker-buildx | docker-buildx-plugin, ansible-core, lexicon, python3-dnspython, drbd-utils
Conflicts: skep-client
Replaces: skep-client
Description: container orchestrator
 Managers keep the cluster's state under Raft, and agents drive the Docker
 Engine of their hosts. This package has both daemons and the client.
 .
 Installing it starts nothing. To start the daemons, run:
 systemctl enable --now skep-managerd skep-agentd
CONTROL

[ "$system" != linux ] || exit 0
mkdir "$work/skep-client"
(cd "$work/skep" && cp -a --parents usr/bin/ctl usr/libexec/skep/skep-api usr/libexec/skep/skep-tar usr/share/skep \
    usr/share/man/man1 usr/share/bash-completion usr/share/zsh usr/share/fish ../skep-client)
for package in "$output"/skep_*+*_*.deb; do
    [ "$(dpkg-deb -f "$package" Skep-Source 2>/dev/null)" = "$source_id" ] || continue
    install -D -m 0644 -t "$work/skep-client/usr/share/skep/packages" "$package"
    # A client that has gained a package for another system must be an upgrade too.
    [ "$package" = "$output/skep_${version}_$arch.deb" ] || built=$({ echo "$built" && stat -c %Y "$package"; } | sort -n | tail -n 1)
done
needs=$(libraries_of skep-client)
# Debian 12 has Docker's client only in docker.io, with the engine. The alternatives keep apt from replacing another client.
# Debian's buildx needs them too: it recommends docker-cli, for which apt would remove docker-ce.
others='docker-ce-cli | moby-cli | podman-docker'
docker="docker.io | $others"
[ "$system" != debian13 ] || docker="docker-buildx | $others, docker-cli | $others"
pack skep-client <<CONTROL
Depends: $needs, openssh-client, tzdata
Recommends: ansible-core, ca-certificates, $docker
Conflicts: skep
Description: client of the container orchestrator Skep
 The command ctl creates clusters over SSH, and deploys Compose projects on
 them. This package is for workstations and CI. It runs no daemons, but
 carries the package that it installs on the hosts.
CONTROL
