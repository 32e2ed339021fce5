#!/bin/bash
# Bad input to Docker's API: the right status and a message, nothing changed, and managers do not notice.
# lab: -m 3 -w 2
# seconds: 30
. "$(dirname "$0")/lib/test.sh"
socket=/run/skep/docker.sock

# http [CURL-FLAG...] PATH: the status, and what is wrong.
http() { lab exec m1 curl -s -m 20 --path-as-is -w '\n%{http_code}\n' --unix-socket $socket "${@:1:$#-1}" "http://d${*: -1}" | tr '\n' ' '; }
# answers WHY STATUS TEXT CURL-ARGUMENT...
answers() { says "$1" "$3.* $2 \$" http "${@:4}"; }
json() { http -H 'Content-Type: application/json' -d "$1" "${@:2}"; }

check "Docker's API on m1" start_api m1
check "a task that is over" ctl service create -d --no-resolve-image --name short --restart-condition none --constraint node.hostname==w1 busybox true
over() { ctl service ps short --format '{{.CurrentState}}' | grep -q Complete; }
eventually 20 "has ended" over
objects() { for kind in service network secret config; do ctl $kind ls -q; done; }
before=$(objects)

# ---- paths, names, headers ------------------------------------------------------------------------------
answers "a way out of the path" 400 "names nothing here" /services/../../etc/passwd
answers "the same in disguise" 400 "names nothing here" /services/%2e%2e/nodes
answers "and towards an engine" 400 "names nothing here" -X POST /containers/..%2F..%2Fswarm/../start
answers "a NUL in a name" 400 'invalid URL escape' /services/a%00b
answers "a name that is a header" 404 "No such container" /containers/a%0d%0aX-Evil:%20b/json
answers "one in a body" 400 message -H 'Content-Type: application/json' -d '{"Name":"a\r\nX-Evil: 1"}' /secrets/create
long=$(printf '%070000d' 0)
answers "a header that is too large" 431 "" -H "X-A: $long" /info
many=()
for i in {1..70}; do many+=(-H "X-$i: 1"); done
answers "too many headers" 431 "more than 64 headers" "${many[@]}" /info

# ---- bodies -------------------------------------------------------------------------------------------------
refused() { says "$1" "$3.* $2 \$" json "${@:4}"; }
refused "JSON that is none" 400 "invalid JSON" '{' /services/create
refused "JSON of another type" 400 "no object" '[]' /services/create
refused "members of another type" 400 message '{"Name":7,"TaskTemplate":[]}' /services/create
refused "unknown members alone" 400 message '{"Bogus":{"a":1}}' /secrets/create
refused "an unknown member that is set" 400 'Bogus is not supported' '{"Name":"odd","Data":"YQ==","Bogus":{"a":1}}' /secrets/create
refused "an unknown member that is empty" 201 '"ID"' '{"Name":"odd","Data":"YQ==","Bogus":{}}' /secrets/create
check "which harms nothing" ctl secret rm odd
answers "no body" 400 "EOF" -X POST /services/create
big() { head -c "$1" /dev/zero | lab exec m1 curl -s -m 20 -w '\n%{http_code}\n' --unix-socket $socket "${@:3}" --data-binary @- "http://d$2"; }
says "a body that is too large" "^413" big 5000000 /services/create
says "one for a container" "^413" big 2000000 /containers/create -H 'Content-Type: application/json'
endless() { lab exec m1 sh -c 'curl -s -m 20 -T - -X POST -w "\n%{http_code}\n" --unix-socket '$socket' http://d'"$1"' </dev/zero'; }
says "chunks without end" "^413" endless /services/create
says "also where nobody wants any" "^404" endless /nowhere
says "too much is counted" 'limit="body_bytes"} [2-9]' lab exec m1 curl -s --unix-socket $socket http://d/metrics
answers "a command in a task that is over" 409 "is not running" -H 'Content-Type: application/json' -d '{"Cmd":["true"]}' /containers/short.1/exec
answers "in one that never was" 404 "No such container" -H 'Content-Type: application/json' -d '{"Cmd":["true"]}' /containers/short.7/exec

# ---- who may look only ------------------------------------------------------------------------------------------
folder=$(lab exec m1 mktemp -d)
check "a user who may look" lab exec m1 ctl user create -o "$folder/eve" --read-only eve
reader() { lab exec m1 sh -c 'cd '"$folder"'/eve && curl -s -w "\n%{http_code}\n" --cacert ca.pem --cert cert.pem --key key.pem "$@"' - "$@"; }
says "sees the services" '^200' reader https://10.77.0.11:2376/services
for call in "-X DELETE services/short" "-d {} services/create" "-d {} containers/short.1/exec" "-X POST swarm/leave?force=1" "-s swarm/unlockkey"; do
    # shellcheck disable=SC2086
    says "and may not: $call" "^403" reader ${call% *} "https://10.77.0.11:2376/${call##* }"
done
check "a user less" lab exec m1 ctl user rm eve
lab exec m1 rm -r "$folder"

# ---- slow clients by the thousand ---------------------------------------------------------------------------------
slow() {
    lab exec m1 python3 - <<'END'
import socket
import subprocess
import time

# Unlike curl, this waits while the socket's backlog is full. It gives up before the server would close the slow clients.
def ask():
    with begin(b"GET /services HTTP/1.0\r\n\r\n", 1)[0] as s:
        s.settimeout(30)
        try:
            return b"short" in s.makefile("rb").read()
        except OSError:
            return False

def begin(text, count):
    clients = []
    for _ in range(count):
        s = socket.socket(socket.AF_UNIX)
        s.connect("/run/skep/docker.sock")
        try:
            s.send(text)
        except OSError:
            pass  # one too many: it was closed at once
        clients.append(s)
    return clients

# A manager's connection is lent to whole requests only.
writers = begin(b"POST /services/create HTTP/1.1\r\nHost: d\r\nContent-Length: 100\r\n\r\n{", 400)
print("others are answered", ask())
writers += begin(b"GET /services HTTP/1.1\r\n", 600)
print("the cluster", subprocess.run(["ctl", "node", "ls", "-q"], capture_output=True).returncode)
for s in writers:
    s.close()
end = time.monotonic() + 30
while not (answered := ask()) and time.monotonic() < end:
    time.sleep(0.1)
print("after them", answered)
END
}
out=$(slow)
same "who is slow with a body holds up nobody" "others are answered True" "$(sed -n 1p <<<"$out")"
same "a thousand harm no manager" "the cluster 0" "$(sed -n 2p <<<"$out")"
same "and are forgotten" "after them True" "$(sed -n 3p <<<"$out")"
says "those beyond the limit are counted" 'limit="connections"} [1-9]' lab exec m1 curl -s --unix-socket $socket http://d/metrics

same "nothing has changed" "$before" "$(objects)"
check "the service goes" ctl service rm short
lab exec m1 sh -c 'kill $(pgrep -f "^ctl api --listen"); rm -f /run/skep/docker*.sock'
finish
