# Services and clients for the tests of HTTPS, in a lab with --acme. Sourced after test.sh.
# shellcheck disable=SC2154 # here is the caller's

# python_service NAME 'PROTOCOL...' OPTION...: runs https/server.py with this machine's Python, which spares loading an image.
# shellcheck disable=SC2086 # the protocols are words
python_service() {
    ctl service create --detach --no-resolve-image --name "$1" --mount type=bind,src=/usr,dst=/usr,readonly \
        --mount "type=bind,src=$here/https,dst=/app,readonly" "${@:3}" busybox /usr/bin/python3 /app/server.py $2
}

client() { lab exec client env no_proxy='*' /usr/bin/python3 "$here/https/client.py" "$@"; }
request() { lab exec client curl -sS -m 30 --noproxy '*' "$@"; }

# answers 'STATUS [LOCATION]' CURL-ARGUMENT...
answers() {
    local got
    got=$(request -o /dev/null -w '%{http_code} %{redirect_url}' "${@:2}")
    echo "$got"
    [[ ${got% } =~ ^$1$ ]]
}

# all_serve 'HOST...' CURL-ARGUMENT...
all_serve() {
    local host
    for host in $1; do answers 200 --connect-to "::$host:" "${@:2}" || return; done
}

route_is() { ctl route ls --format '{{.Route}} {{.State}} {{.Error}}' | tee /dev/stderr | grep -i "^$1 $2" >/dev/null; }

# self_signed NAME FILE: writes FILE.key and FILE.crt.
self_signed() {
    openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 90 -subj "/CN=$1" \
        -addext "subjectAltName=DNS:$1" -keyout "$2.key" -out "$2.crt" 2>/dev/null
}

# reports SERVICE TEXT: both `service why` and `status` name the fault, and exit with a failure.
reports() { fails_with "$2" ctl service why "$1" && fails_with "$2" ctl status --details; }
