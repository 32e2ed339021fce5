# A backup repository and a receiver of messages for a lab. Sourced after test.sh. The test removes $outside, which all hosts
# share. The repository is a folder, unless the test calls use_s3.
# shellcheck disable=SC2154 # here is test.sh's
outside=$(mktemp -d -p /tmp)
repository=$outside/repository
access=(--repository "$repository" --password-file "$outside/password")
s3_keys=(AWS_ACCESS_KEY_ID=lab AWS_SECRET_ACCESS_KEY=hush-s3-key)
CLIENT_ADDRESS=10.77.0.200
echo hush-password >"$outside/password"

plain_restic() {
    lab exec client env "${s3_keys[@]}" restic --no-cache -r "$repository" --password-file "$outside/password" "$@"
}
newest_backup() { ctl backup ls -q "$@" | sed -n 1p; }
node_of() { ctl volume inspect --format '{{.Node}}' "$1"; }
runs_restic() { lab exec "$1" pgrep -x restic; }

# ---- S3: seaweedfs on the host `client` ------------------------------------------------------------------

# use_s3: installs the server from conda-forge, unless it is in PATH or WEED names its program.
use_s3() {
    if ! WEED=$(command -v "${WEED:-weed}"); then
        . "$here/lib/conda.sh"
        need_from_conda seaweedfs seaweedfs
        WEED=$clients/seaweedfs/bin/weed
    fi
    repository=s3:http://$CLIENT_ADDRESS:8333/shop
    access=(--repository "$repository" --password-file "$outside/password" --env-file "$outside/s3.env")
    printf '%s\n' "${s3_keys[@]}" >"$outside/s3.env"
    mkdir "$outside/s3"
    cat >"$outside/s3.json" <<JSON
{"identities": [{"name": "lab", "actions": ["Admin", "Read", "Write", "List"],
                 "credentials": [{"accessKey": "${s3_keys[0]#*=}", "secretKey": "${s3_keys[1]#*=}"}]}]}
JSON
}

# The server's parts start one after another, and only a stored file shows that all of them serve.
s3_serves() {
    lab exec client curl -fsS -m 10 --noproxy '*' -F "file=@$here/lab" http://127.0.0.1:8888/probe &&
        lab exec client curl -sS -m 10 --noproxy '*' "http://$CLIENT_ADDRESS:8333/"
}

# The server's sockets have fixed names in /tmp, which all labs share, so it gets a /tmp of its own.
s3_start() {
    # shellcheck disable=SC2016 # the host expands it
    lab exec client env -i unshare -m sh -ec 'mount --bind "$0" /tmp; cd /tmp/s3
        setsid "$@" >>../s3.log 2>&1 </dev/null & echo $! >/run/s3.pid' "$outside" \
        "$WEED" server -dir=. -ip=127.0.0.1 -master.telemetry=false -master.volumeSizeLimitMB=1024 -volume.max=100 \
        -volume.port=8090 -filer.localSocket=/run/filer.sock -s3 -s3.ip.bind="$CLIENT_ADDRESS" -s3.localSocket=/run/s3.sock \
        -s3.config=/tmp/s3.json -metricsPort=9327
    eventually 60 "the S3 server runs" s3_serves
}

s3_kill() { lab exec client xargs -a /run/s3.pid kill -9; }

# s3_writes: prints how many requests to change a bucket the server has had since its start.
s3_writes() {
    lab exec client curl -fsS --noproxy '*' http://127.0.0.1:9327/metrics |
        awk '/^SeaweedFS_s3_request_total.*type="(PUT|POST|DELETE)"/ { count += $2 } END { print count }'
}

# ---- messages ------------------------------------------------------------------------------------------

receiver_start() {
    lab exec client setsid -f /usr/bin/python3 "$here/notify/server.py" "$outside" >/dev/null 2>&1 </dev/null
    await_success listens_on client 8080
    check "a receiver of messages" ctl notify add --name inbox --after 2s "http://$CLIENT_ADDRESS:8080/inbox/token" &&
        check "it gets a test" ctl notify test inbox
}
forget_messages() { : >"$outside/inbox"; }
got_message() { grep -iE -- "$1" "$outside/inbox"; }
