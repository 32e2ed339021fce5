# The host `acme` of `lab up --acme`: pebble is the certificate authority, and pebble-challtestsrv is the name server of
# all hosts. Both keep their state in memory, so they cannot be restarted.
# shellcheck disable=SC2034 # other files start the commands

ACME_ADDRESS=$NET.251
ACME_DIRECTORY=https://$ACME_ADDRESS:14000/dir
ACME_PROVIDERS=$(realpath "$(dirname "${BASH_SOURCE[0]}")/../dns")
# By default pebble delays validations, rejects nonces and reuses authorizations, all at random.
ACME_CA_COMMAND=(env PEBBLE_VA_NOSLEEP=1 PEBBLE_WFE_NONCEREJECT=0 PEBBLE_AUTHZREUSE=0
    pebble -config pebble.json -dnsserver "$ACME_ADDRESS:53")
ACME_DNS_COMMAND=(pebble-challtestsrv -dns01 "$ACME_ADDRESS:53" -management "$ACME_ADDRESS:8055" -defaultIPv4 '' -defaultIPv6 ''
    -http01 '' -https01 '' -tlsalpn01 '')

acme_exists() { [ -d "$LAB/hosts/acme" ]; }

host_addr6() {
    local addr
    addr=$(host_addr "$1") && echo "fd77::${addr##*.}"
}

acme_request() { host_exec acme curl -fsS -m 30 --noproxy '*' --cacert /etc/skep/api.pem "$@"; }

# acme_configure FOLDER: prepares the folder in which ACME_CA_COMMAND runs.
acme_configure() {
    local dir=$1
    openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 365 -subj /CN=acme \
        -addext "subjectAltName=IP:$ACME_ADDRESS,DNS:acme,$(cat "$ACME_PROVIDERS/names")" \
        -keyout "$dir/api.key" -out "$dir/api.pem" 2>/dev/null || return 1
    cat >"$dir/pebble.json" <<JSON
{"pebble": {"listenAddress": "$ACME_ADDRESS:14000", "managementListenAddress": "$ACME_ADDRESS:15000",
            "certificate": "api.pem", "privateKey": "api.key", "httpPort": 80, "tlsPort": 443,
            "certificateValidityPeriod": ${LAB_ACME_LIFETIME:-7776000}, "domainBlocklist": ["refused.test"]}}
JSON
}

acme_start() {
    local host
    acme_configure "$DATA/acme/etc-skep" || die "openssl could not create pebble's certificate"
    host_start acme || return 1
    acme_request "https://$ACME_ADDRESS:15000/roots/0" >"$LAB/acme-root.pem" || return 1
    for host in $(all_hosts); do acme_attach "$host" || return 1; done
}

# acme_attach HOST: gives a booted host the name server, an IPv6 address, and trust in pebble and its certificates.
acme_attach() {
    cat "$DATA/acme/etc-skep/api.pem" "$LAB/acme-root.pem" | host_exec "$1" sh -ec "
        cat >/etc/ssl/certs/ca-certificates.crt
        echo nameserver $ACME_ADDRESS >/etc/resolv.conf
        [ ! -e /proc/net/if_inet6 ] || ip addr add $(host_addr6 "$1")/64 dev eth0 nodad"
}

# acme_dns NAME [HOST|ADDRESS]...
acme_dns() {
    local name=${1:?which name?} address type
    for type in a aaaa; do
        acme_request -d "{\"host\": \"$name\"}" "http://$ACME_ADDRESS:8055/clear-$type" || return 1
    done
    for address in "${@:2}"; do
        [ ! -d "$LAB/hosts/$address" ] || address=$(host_addr "$address")
        type=a
        [[ $address != *:* ]] || type=aaaa
        acme_request -d "{\"host\": \"$name\", \"addresses\": [\"$address\"]}" "http://$ACME_ADDRESS:8055/add-$type" || return 1
    done
}

# acme_providers FOLDER: the stand-ins use pebble's own certificate, which all hosts trust.
acme_providers() {
    local dir name
    dir=$(realpath -m "${1:?which folder?}") && mkdir -p "$dir" || return 1
    for name in cloudflare hetzner digitalocean route53 gandi; do
        echo "LEXICON_${name^^}_AUTH_TOKEN=s3cr3tT0k3n" >"$dir/$name.env"
    done
    echo LEXICON_ROUTE53_AUTH_USERNAME=someone >>"$dir/route53.env"
    echo LEXICON_GANDI_API_PROTOCOL=rest >>"$dir/gandi.env"
    [ -e "$dir/zone.json" ] || echo '[]' >"$dir/zone.json"
    "$0" stop acme pebble-challtestsrv || return 1
    read -r < <(host_exec acme setsid -f "$ACME_PROVIDERS/providers.py" "$ACME_ADDRESS" "$dir" /etc/skep/api.{pem,key} 2>"$dir/log" </dev/null) ||
        die "the stand-ins have not started; see $dir/log"
}

lab_acme() {
    acme_exists || die "this lab has no certificate authority; run: lab up --acme"
    case ${1:-} in
    dns) acme_dns "${@:2}" ;;
    providers) acme_providers "${@:2}" ;;
    orders) awk '/ Added order / { count++ } END { print count + 0 }' "$LAB/hosts/acme/log/pebble" ;;
    root) cat "$LAB/acme-root.pem" ;;
    *) die "acme takes dns, providers, orders or root; see: lab help" ;;
    esac
}
