# Reads Debian 13's archive with an apt of its own, which checks the signatures and installs nothing. Sourced.
. deploy/mirror.sh
downloads=${SKEP_DOWNLOADS:-$PWD/build/downloads}

archive_apt() {
    "$1" -qq -o Dir::Etc::SourceList="$downloads/sources.list" -o Dir::Etc::SourceParts=- -o Dir::Etc::Preferences=- \
        -o Dir::Etc::PreferencesParts=/dev/null -o Dir::State="$downloads" -o Dir::State::status=/dev/null \
        -o Dir::Cache="$downloads" -o APT::Architectures=amd64,arm64 -o APT::Sandbox::User="$(id -un)" "${@:2}"
}

# An index that cannot be renewed is an error, because an old one would hide a library's fix.
archive_update() {
    local key='[signed-by=/usr/share/keyrings/debian-archive-keyring.gpg]' mirror security kind
    mirror=${SKEP_MIRROR:-$(mirror_of '')} security=${SKEP_SECURITY_MIRROR:-$(mirror_of -security)}
    if [ -z "$mirror" ] || [ -z "$security" ]; then
        echo "apt's configuration lacks Debian's archive or its security updates; set SKEP_MIRROR and SKEP_SECURITY_MIRROR" >&2
        return 1
    fi
    mkdir -p "$downloads"/{lists,archives}/partial
    for kind in deb deb-src; do
        printf '%s\n' "$kind $key $mirror trixie main" "$kind $key $security trixie-security main"
    done >"$downloads/sources.list"
    archive_apt apt-get update --error-on=any
}
