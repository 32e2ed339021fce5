#!/bin/bash
# Keeps pins.txt, which pins the source of each library that libraries.sh builds.
#   pins.sh update   rewrites it from Debian's signed index, and prints what has changed
#   pins.sh fetch    downloads and checks the pinned files; the caller has renewed the index
set -euo pipefail
shopt -s inherit_errexit
cd "$(dirname "$0")/../.."
. deploy/dist/archive.sh
pins=deploy/dist/pins.txt
names=$(sed -n 's/^build_\([a-z0-9-]*\)().*/\1/p' deploy/dist/libraries.sh)

die() { printf '%s\n' "$@" >&2 && exit 1; }
pins_of() { awk -v name="$1" '$1 == name' $pins; }
pinned_version() { pins_of "$1" | awk 'NR == 1 { print $2 }'; }
offered_versions() { archive_apt apt-cache showsrc --only-source "$1" 2>/dev/null | sed -n 's/^Version: //p' || :; }
has_checksum() { [ -f "$downloads/$1" ] && [ "$(sha256sum <"$downloads/$1")" = "$2  -" ]; }

newest() {
    local version best=''
    while read -r version; do dpkg --compare-versions "$version" le "$best" || best=$version; done
    echo "$best"
}

update() {
    local name old new lines all="# Source package, version, file and SHA-256. 'make dist-pins' writes this file."
    archive_update
    for name in $names; do
        old=$(pinned_version "$name") new=$(offered_versions "$name" | newest)
        [ -n "$new" ] || die "Debian 13 has no source package $name. Correct the function build_$name in deploy/dist/libraries.sh."
        # In a folder that has the files, apt would not list them.
        lines=$(cd / && archive_apt apt-get source --only-source --print-uris "$name=$new" |
            awk -v pin="$name $new" '{ if (!sub(/^SHA256:/, "", $4)) exit 1; print pin, $2, $4 }') ||
            die "Debian's index has no SHA-256 for a file of $name $new, so the pins stay as they are."
        [ "$lines" = "$(pins_of "$name")" ] || echo "$name: ${old:-no pin} -> $new$([ "$old" != "$new" ] || echo ', with other checksums')"
        all+=$'\n'$lines
    done
    [ "$all" != "$(cat $pins)" ] || { echo "The pins are Debian's newest versions." && return; }
    echo "$all" >$pins
    echo "Commit $pins, because make dist builds the last commit."
}

# fetch NAME: files that are there already count even if Debian has dropped their version.
fetch() {
    local version offered file sum
    version=$(pinned_version "$1") offered=$(offered_versions "$1")
    [ -n "$version" ] || die "$pins has no pin for $1. Run 'make dist-pins', and commit that file."
    while read -r _ _ file sum; do
        has_checksum "$file" "$sum" && continue
        ! grep -qxF "$version" <<<"$offered" ||
            (cd "$downloads" && archive_apt apt-get source --only-source --download-only "$1=$version" </dev/null >/dev/null) ||
            die "$1 $version could not be downloaded. Check the connection to Debian's archive, and try again."
        [ -e "$downloads/$file" ] || die "Debian no longer offers $file of $1 $version. Run 'make dist-pins', commit $pins, and build again." \
            "To keep this version instead, see 'Pinned libraries' in CONTRIBUTING.md."
        has_checksum "$file" "$sum" || die "$file is refused, because its SHA-256 is not the one in $pins." \
            "Debian does not change a published file. Check where this one comes from, and the history of the pin."
    done < <(pins_of "$1")
    offered=$(printf '%s\n' "$version" "$offered" | newest)
    [ "$offered" = "$version" ] || echo "Warning: $1 is pinned to $version, but Debian has $offered, which may fix a vulnerability. 'make dist-pins' takes it." >&2
}

case ${1:-} in
update) update ;;
fetch) for name in $names; do fetch "$name"; done ;;
*) die "usage: $0 update | fetch" ;;
esac
