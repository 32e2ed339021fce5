#cloud-config
# A worker, which joins an existing cluster.
# Replace every placeholder in angle brackets; README.md beside this file explains them.
package_update: true
packages: [ca-certificates, curl, docker.io]

write_files:
  - path: /etc/skep/agentd.conf
    permissions: "0600"
    content: |
      join <MANAGERS>
      token-file /etc/skep/token
  - path: /etc/skep/token
    permissions: "0600"
    content: |
      <JOIN_TOKEN>

runcmd:
  - |
    set -eu
    url='<PACKAGE_URL>'
    sha256='<PACKAGE_SHA256>'
    if echo "$url $sha256" | grep -ho '<[A-Z0-9_]*>' - /etc/skep/* >&2; then
        echo "skep: replace these placeholders in the user data" >&2
        exit 1
    fi
    curl -fsSL --retry 10 --retry-connrefused -o /var/cache/skep.deb "$url"
    echo "$sha256  /var/cache/skep.deb" | sha256sum --check
    DEBIAN_FRONTEND=noninteractive apt-get install -y --no-remove -o DPkg::Lock::Timeout=300 /var/cache/skep.deb
    rm /var/cache/skep.deb
    systemctl enable --now skep-managerd skep-agentd
  - |
    tries=0
    until [ "$(ctl info --format '{{.Swarm.LocalNodeState}}' 2>/dev/null)" = active ]; do
        tries=$((tries + 1))
        if [ "$tries" -ge 300 ]; then
            echo "skep: this host is in no cluster yet and keeps trying; see journalctl -u skep-managerd -u skep-agentd" >&2
            exit 1
        fi
        sleep 2
    done
  - rm /etc/skep/token
