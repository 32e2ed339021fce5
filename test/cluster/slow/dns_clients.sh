#!/bin/bash
# The stand-ins of Cloudflare, Hetzner and DigitalOcean satisfy those providers' own libraries, in a network of their own.
# lab: own
# seconds: 120
# shellcheck disable=SC2317 # the functions are called by name
. "$(dirname "$0")/../lib/test.sh"
. "$here/lib/unpack.sh"
cd "$here/../.." || exit 1
files=$(mktemp -d -p /tmp)
trap 'rm -rf "$files"' EXIT

# Only Debian testing has a library that knows Hetzner's zones. No Debian has doctl, or an hcloud that knows them.
get_clients() {
    deploy/deps.sh python3-requests python3-dateutil python3-cloudflare golang-go golang-github-digitalocean-godo-dev &&
        { [ -d build/debian14/hcloud/usr ] || deploy/debian_root.sh debian14 bash -c \
            "$(declare -f unpack_package); unpack_package python3-hcloud build/hcloud || { apt-get update && unpack_package python3-hcloud build/hcloud; }"; } &&
        GO111MODULE=off GOPATH=/usr/share/gocode GOCACHE=$files/cache go build -o "$files/godo" "$here/dns/godo.go"
}

# shellcheck disable=SC2016 # the inner shell expands them
alone() {
    env -i PATH="$PATH" PYTHONPATH=build/debian14/hcloud/usr/lib/python3/dist-packages unshare --net --mount --pid --fork \
        bash -c 'read -r < <(test/cluster/dns/alone.sh "$0") && "$@"' "$files" "$@"
}

check "the libraries" get_clients || finish
echo '{"page": 1}' >"$files/faults.json"
check "Cloudflare's Python package" alone /usr/bin/python3 "$here/dns/clients.py" -k cloudflare
check "Hetzner's Python package" alone /usr/bin/python3 "$here/dns/clients.py" -k hetzner
check "DigitalOcean's godo" alone "$files/godo"
finish
