#!/bin/bash
# make dist takes only the pinned sources of its libraries. This downloads nothing, because apt gets no archive.
. "$(dirname "$0")/cluster/lib/test.sh"
command -v apt-get >/dev/null || { printf 'skipped: pins: this system has no apt\n0 passed, 0 failed, 1 skipped\n' && exit; }
tree=$(mktemp -d)
trap 'rm -rf "$tree"' EXIT
cp -r "$here/../../deploy" "$tree" && cd "$tree" || exit 1
pins=deploy/dist/pins.txt
export SKEP_DOWNLOADS=$tree/downloads

same "each library has one pinned source package" "$(grep -oP '^build_\K[^(]+' deploy/dist/libraries.sh | xargs)" \
    "$(awk '$3 ~ /\.dsc$/ { print $1 }' $pins | xargs)"

mkdir -p downloads/lists/partial && touch downloads/sources.list
echo 'build_tiny() { :; }' >deploy/dist/libraries.sh
for file in tiny_1-1.dsc tiny_1-1.debian.tar.xz; do
    echo "$file" >"downloads/$file"
    echo "tiny 1-1 $file $(sha256sum <"downloads/$file" | cut -c 1-64)"
done >$pins
prints_nothing "files that match their pins need no archive" deploy/dist/pins.sh fetch
echo 'build_new() { :; }' >>deploy/dist/libraries.sh
refuses "a library without a pin is refused" 'no pin for new.*make dist-pins' deploy/dist/pins.sh fetch
echo patch >>downloads/tiny_1-1.debian.tar.xz
refuses "so are changed patches" 'tiny_1-1.debian.tar.xz is refused' deploy/dist/pins.sh fetch
rm downloads/tiny_1-1.debian.tar.xz
refuses "a version that is gone gets advice" 'no longer offers .* tiny 1-1.*make dist-pins' deploy/dist/pins.sh fetch
finish
