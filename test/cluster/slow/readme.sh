#!/bin/bash
# The README's commands work for an ordinary user of an empty Debian 12 workstation, and compile Skep once.
# Only the hosts' addresses are replaced, because public ones need a kernel with WireGuard; real_machines.sh has those.
#   PROOF_SYSTEM  the system of the workstation and the hosts; readme_debian13.sh has the other one
#   PROOF_CFLAGS  options for the workstation's compiler, such as "-O0 -g0 -w"
# lab: own
# seconds: 1200
. "$(dirname "$0")/../lib/test.sh"
raise_session_priority
. "$here/lib/manual.sh"
. "$here/lib/backups.sh"
system=${PROOF_SYSTEM:-debian12}
CLIENT_ADDRESS=$MACHINE_GATEWAY
disk=$MACHINES/workstation/root
trap 's3_kill 2>/dev/null; manual_down; rm -rf "$outside"' EXIT

lab() { in_switch "${@:3}"; } # backups.sh starts its S3 server on the lab's client
# user FOLDER COMMAND: runs it in a login shell of the workstation's user.
user() { on workstation "runuser -l dev -c $(printf %q "cd $1 && $2")" </dev/null; }
ctl() { user site "ctl ${*@Q}"; }

# commands FILE HEADING N: prints the Nth block of commands in that section.
commands() {
    awk -v heading="## $2" -v wanted="$3" '/^## / { inside = $0 == heading }
        inside && /^```/ { fences++; next } inside && fences == 2 * wanted - 1' "$root/$1"
}
readme() { commands README.md 'From three hosts to HTTPS and backups' "$1" | sed "s/203\.0\.113\./$NET./g"; }

# type_in FOLDER COMMANDS: ends the test at the first line that fails. What they print goes to $printed.
type_in() {
    local line status
    [ -n "$2" ] || { report 1 "the page has commands" && finish; }
    while read -r line; do
        user "$1" "$line" >"$printed" 2>&1
        status=$?
        report $status "\$ $line"
        [ $status -eq 0 ] || { excerpt <"$printed" && finish; }
    done <<<"$2"
}

# The tools that made the disk have left make on it.
empty() {
    on "$1" "echo 'deb [trusted=yes] file:/srv/packages ./' >/etc/apt/sources.list && echo '127.0.0.1 localhost $1' >/etc/hosts &&
        : >/etc/resolv.conf && dpkg --purge make"
}
tools_on() { on "$1" "cd /usr/bin && for tool in ${*:2}; do [ ! -e \$tool ] || echo \$tool; done"; }

# note_compiles ROOT: the compiler of that system notes its source files in /var/tmp/compiled.
note_compiles() {
    install -D /dev/stdin "$1/usr/local/bin/gcc" <<END
#!/bin/sh
for word; do case \$word in *.c) echo "\$word" >>/var/tmp/compiled ;; esac; done
exec /usr/bin/gcc "\$@" ${PROOF_CFLAGS:-}
END
}
compiled_once() { grep -qx managerd/main.c "$1/var/tmp/compiled" && no_output uniq -d <(sort "$1/var/tmp/compiled"); }

set_up_workstation() {
    local home=$disk/home/dev
    on workstation "useradd -m -s /bin/bash dev && echo 'dev ALL=(ALL) NOPASSWD: ALL' >/etc/sudoers.d/dev" &&
        mkdir "$home"/{.ssh,skep,site} && note_compiles "$disk" || return
    git -C "$root" ls-files -z | tar -c -C "$root" --null -T - | tar -x -C "$home/skep" || return
    cp "$MACHINES/key" "$home/.ssh/id_ed25519" && cp "$outside/s3.env" "$(command -v busybox)" "$home/site" || return
    # The machines reach no registry.
    printf '%s\n' 'FROM scratch' 'COPY busybox /bin/sh' 'COPY busybox /bin/httpd' 'RUN echo built >/index.html' \
        'CMD ["httpd", "-f", "-h", "/"]' >"$home/site/Dockerfile"
    cat >"$home/site/compose.yaml" <<END
services:
  web:
    build: .
    stop_signal: SIGKILL
    volumes: ["data:/data"]
    $(readme 2 | grep -o 'x-skep: .*')
volumes:
  data:
END
    on workstation "ssh-keyscan $NET.1 $NET.2 $NET.3 >~dev/.ssh/known_hosts && chown -R dev: ~dev"
}

# The hosts trust the S3 server under the README's name.
start_s3() {
    local host
    openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 1 -subj /CN=s3.example.com \
        -addext subjectAltName=DNS:s3.example.com -keyout "$outside/s3.key" -out "$outside/s3.pem" 2>/dev/null || return
    for host in m1 m2 m3; do
        on $host "cat >>/etc/ssl/certs/ca-certificates.crt && echo $CLIENT_ADDRESS s3.example.com >>/etc/hosts" <"$outside/s3.pem" || return
    done
    s3_start -s3.port.https=443 -s3.cert.file=/tmp/s3.pem -s3.key.file=/tmp/s3.key
}

boot() {
    local host image
    use_s3
    image=$("$here/machines/empty_disk.sh" "$system") || exit 1
    MACHINE_DISKS=([m1]=$image [m2]=$image [m3]=$image [workstation]=$image)
    machines_up m1 m2 m3 workstation
    report $? "four machines boot"
    [ "$failed" -eq 0 ] || finish
    echo "$root" >"$MACHINES/workstation.folder"
    for host in m1 m2 m3 workstation; do check "$host is empty" empty $host || finish; done
    check "the workstation has a user, Skep's source and a project" set_up_workstation || finish
    prints_nothing "it has no tools" tools_on workstation make gcc git docker ansible-playbook
}

install_client() {
    type_in skep "$(readme 1)"
    prints_nothing "the user owns the whole source folder" user skep 'find . ! -user dev'
    refuses "the user cannot reach an engine" 'permission denied|Cannot connect' user site 'docker ps'
    [ "$system" = debian12 ] || prints_nothing "Debian 13 has got none" tools_on workstation dockerd ../sbin/dockerd
}

create_cluster() {
    local host
    user . 'mv skep moved' # ctl must not depend on the source folder
    type_in site "$(readme 2 | sed -n 1p)"
    user . 'mv moved skep'
    for host in m1 m2 m3; do prints_nothing "$host has no compiler" tools_on $host gcc cc make; done
    check "each source file was compiled once" compiled_once "$disk"
}

deploy() {
    step_domain shop.example.com
    report $? "the project's name leads to the hosts"
    type_in site "$(readme 2 | sed -n 2p)"
    says_not "the build had BuildKit" 'legacy builder' cat "$printed"
    eventually 60 "the built image answers with a valid certificate" on_workstation 'curl -fsS https://shop.example.com | grep -x built'
}

back_up() {
    start_s3 || { report 1 "there is an S3 server" && finish; }
    type_in site "$(readme 2 | sed -n '3,$p')"
    says "a backup succeeds" 'is complete' ctl backup run
    says "it has the project's volume" site_data ctl backup ls site
}

# The error has the advice for Debian 13 first, and that for Debian 12 last.
lose_client() {
    local which=tail
    [ "$system" = debian12 ] || which='head'
    check "Docker's client is removed" on workstation "dpkg -S /usr/bin/docker | cut -d : -f 1 | xargs dpkg --force-depends --remove"
    ctl compose up -d --build >"$printed" 2>&1
    says "the error names the machine" 'client is not installed on this host \(workstation\)' cat "$printed"
    type_in site "$(grep -o "sudo apt install [^']*" "$printed" | $which -n 1) -y"
    check "its advice helps" ctl compose up -d --build
}

# A host's record of its package stands for a colleague's later build.
upgrade_after_colleague() {
    on m1 "sed -i '/^Package: skep$/,/^$/s/^Version: .*/&.1/' /var/lib/dpkg/status"
    check "an upgrade accepts a later build of the same source" ctl cluster upgrade
    says "the host keeps it" '\.1$' on m1 dpkg-query -W skep
}

# The root file system for the other build stands for the one that debootstrap would download.
add_other_system() {
    local other=$disk/var/cache/skep-roots/debian13
    MACHINE_DISKS[w1]=$("$here/machines/empty_disk.sh" debian13) && machine_declare w1 "$NET.5" && machine_boot w1 "$NET.5" &&
        machine_ready w1 && empty w1 >/dev/null && user . "ssh-keyscan $NET.5 >>.ssh/known_hosts 2>/dev/null" &&
        mkdir -p "${other%/*}" && cp -a "${MACHINE_DISKS[w1]}" "$other" && note_compiles "$other" &&
        echo 'deb [trusted=yes] file:/srv/packages ./' >"$other/etc/apt/sources.list"
    report $? "a host has Debian 13"
    type_in skep "$(commands docs/how-to/install.md 'Build the packages' 1)"
    prints_nothing "the user still owns the whole source folder" user skep 'find . ! -user dev'
    check "the host joins" ctl cluster add "root@$NET.5"
    says "it has the package for its system" '\+debian13\.' on w1 dpkg-query -W skep
    prints_nothing "and no compiler" tools_on w1 gcc cc make
    check "each source file was compiled once for it" compiled_once "$other"
    check "and not again for the workstation" compiled_once "$disk"
}

boot
install_client
create_cluster
deploy
back_up
lose_client
if [ "$system" = debian12 ]; then add_other_system; else upgrade_after_colleague; fi
finish
