#!/bin/sh
# make deb: what `make install` installs, as a Debian package with the libraries it needs.
# Usage: make_deb.sh VERSION+SYSTEM ARCH BUILD-FOLDER OUTPUT.deb
set -e
version=$1 arch=$2 build=$3 output=$4
eval "$(dpkg-architecture -a "$arch" -s 2>/dev/null)" # for dpkg-shlibdeps and the name of strip
# A later build of the same version is an upgrade too, or apt would not install it. So is a build for a later
# release of Debian, whose name comes first in the version.
built=$(find "$build/managerd" "$build/agentd" "$build/ctl" "$build/skep-gate" "$build/skep-api" "$build/skep-tar" deploy/systemd deploy/deb_*.sh "$0" -type f -printf '%Ts\n' |
    sort -n | tail -n 1)
export SOURCE_DATE_EPOCH="$built" # the same build gives the same package
tree=$(mktemp -d)
trap 'rm -rf "$tree"' EXIT
chmod 0755 "$tree"
make -s install DESTDIR="$tree" PREFIX=/usr ARCH="$arch"
mv "$tree/usr/share/zsh/site-functions" "$tree/usr/share/zsh/vendor-completions" # where Debian's zsh looks
"$DEB_HOST_GNU_TYPE-strip" --strip-unneeded "$tree"/usr/bin/* "$tree/usr/libexec/skep/skep-api" "$tree/usr/libexec/skep/skep-tar"
gzip -9n "$tree"/usr/share/man/man*/*

# dpkg-shlibdeps reads a source package's control file; an empty one will do.
mkdir -p "$tree/debian" "$tree/DEBIAN"
touch "$tree/debian/control"
needs=$(cd "$tree" && dpkg-shlibdeps -O usr/bin/managerd usr/bin/agentd usr/bin/ctl usr/libexec/skep/skep-api usr/libexec/skep/skep-tar 2>/dev/null |
    sed -n 's/^shlibs:Depends=//p')
rm -r "$tree/debian"
[ -n "$needs" ]
# After Debian 12, old names of time zones such as US/Eastern have their own package. Every leader must know the same names.
[ "${version##*+}" = debian12 ] || needs="$needs, tzdata-legacy"

cat >"$tree/DEBIAN/control" <<CONTROL
Package: skep
Version: $version.$(date -u -d "@$built" +%Y%m%d.%H%M%S)
Architecture: $arch
Maintainer: Skep maintainers <skep@localhost>
Depends: $needs, nftables, iproute2, rsync, tzdata
Recommends: docker.io | docker-ce, haproxy, uacme, ca-certificates, restic, openssh-client
Suggests: docker-buildx | docker-buildx-plugin
Section: admin
Priority: optional
Description: container orchestrator
 Managers keep the cluster's state under Raft; agents drive the Docker Engine of their hosts.
 Installing it starts nothing: systemctl enable --now skep-managerd skep-agentd.
CONTROL
cp deploy/deb_preinst.sh "$tree/DEBIAN/preinst"
cat >"$tree/DEBIAN/postinst" <<'POSTINST'
#!/bin/sh
set -e
getent group skep >/dev/null || groupadd --system skep
sysctl -q -p /usr/lib/sysctl.d/60-skep.conf || :
[ -d /run/systemd/system ] || exit 0
systemctl daemon-reload
# An upgrade restarts what runs; containers and the proxy go on without their agent. The playbook restarts managers itself, one by one.
[ "$1" != configure ] || [ -z "$2" ] || [ -n "$SKEP_NO_RESTART" ] || systemctl try-restart skep-managerd skep-agentd \
    skep-api skep-api-read-only skep-api-tls skep-ui
POSTINST
cp deploy/deb_prerm.sh "$tree/DEBIAN/prerm"
cp deploy/deb_postrm.sh "$tree/DEBIAN/postrm"
chmod 0755 "$tree/DEBIAN/preinst" "$tree/DEBIAN/postinst" "$tree/DEBIAN/prerm" "$tree/DEBIAN/postrm"
mkdir -p "${output%/*}"
rm -f "${output%/*}"/skep_*+"${output##*+}" # the playbook takes the one that is there
dpkg-deb --root-owner-group --build "$tree" "$output" >/dev/null
echo "$output"
