# Debian's CFSSL on the lab's host `client`, as an external CA. The test sets `files` to a folder of its own.
# shellcheck disable=SC2154

# make_root NAME: a root CA, and a TLS certificate for its server.
make_root() (
    cd "$files" &&
        openssl ecparam -name prime256v1 -genkey -noout -out "$1.key" &&
        openssl req -x509 -new -key "$1.key" -days 3650 -subj "/O=Example/CN=$1" -out "$1.pem" &&
        openssl ecparam -name prime256v1 -genkey -noout -out "$1-tls.key" &&
        openssl req -x509 -new -key "$1-tls.key" -CA "$1.pem" -CAkey "$1.key" -subj /CN=cfssl \
            -addext basicConstraints=CA:FALSE -addext subjectAltName=IP:10.77.0.200 -out "$1-tls.pem"
)
listens() { listens_on client "$1"; }
# serve PORT ROOT TLS-ROOT [OPTION...]: signs by the settings in config.json, or in the file that `config` names.
serve() {
    # shellcheck disable=SC2016
    lab exec client sh -c 'setsid "$@" >>"$0.log" 2>&1 </dev/null & echo $! >"$0.pid"' "$files/$1" \
        cfssl serve -address 10.77.0.200 -port "$1" -config "$files/${config:-config}.json" -ca "$files/$2.pem" \
        -ca-key "$files/$2.key" -tls-cert "$files/$3-tls.pem" -tls-key "$files/$3-tls.key" "${@:4}"
    eventually 60 "CFSSL listens on port $1" listens "$1"
}
at() { echo "protocol=cfssl,url=https://10.77.0.200:$1/api/v1/cfssl/sign"; }
m1() { lab exec m1 timeout 120 "$@"; }
node_certificate() { lab exec "$1" openssl x509 -in /var/lib/skep/identity/node.pem -noout -subject -issuer; }
has() { node_certificate "$1" | tr -d ' ' | grep -q "$2"; }
join_w1() { lab exec w1 timeout 60 ctl swarm join --token "$1" 10.77.0.11:2377; }
