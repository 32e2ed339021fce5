#!/bin/bash
# The how-to pages upgrade-postgresql.md and password-manager.md are true, with PostgreSQL 17 and 18 and Debian's pass.
#   PROOF_PARTS         some of the parts at the end of this file; late_back needs upgrade, and restore needs both
# lab: -m 1 -w 0
# seconds: 600
# shellcheck disable=SC2317,SC2016 # the parts and steps are called by name, and the host expands its commands
. "$(dirname "$0")/../lib/test.sh"
. "$here/lib/page.sh"
. "$here/lib/shop.sh"
. "$here/lib/conda.sh"
unset POSTGRES_IMAGE # the page changes the file's default
for version in 17 18; do need_from_conda "postgres$version" "postgresql=$version"; done
work=$(mktemp -d -p /tmp)
printed=$work/printed orders=$work/orders
trap 'customers_stop; rm -rf "$work"' EXIT
UPGRADE=how-to/upgrade-postgresql.md PASSWORDS=how-to/password-manager.md

in_shop() {
    lab exec m1 env -C "$work/shop" -u DISPLAY -u GPG_TTY HOME="$work" GNUPGHOME="$work/.gnupg" PASSWORD_STORE_DIR="$work/store" \
        bash -o pipefail -ec "PATH=\$PATH:$work/usr/bin; $1" </dev/null
}
run() { in_shop "$2"; }
prepare() { "step_$1"; }

# postgres_image TAG VERSION VOLUME PGDATA: conda's programs find their time zones only at the path where they were installed.
postgres_image() {
    local prefix=$clients/postgres$2
    cat >"$work/Dockerfile" <<EOF
FROM python:lab
COPY . $prefix
RUN mkdir -p /run/postgresql /var/lib/postgresql
ENV PATH=$prefix/bin:/usr/sbin:/usr/bin PGDATA=$4
VOLUME $3
STOPSIGNAL SIGINT
ENTRYPOINT ["$prefix/postgres-entrypoint.sh"]
CMD ["postgres"]
EOF
    tar -c --mode a+rx -C "$work" Dockerfile -C "$here/images" postgres-entrypoint.sh -C "$prefix" bin lib share |
        lab docker m1 build -q --network none -t "postgres:$1" -
}

set_up() {
    local home=/var/lib/postgresql
    mkdir "$orders" && touch "$printed" && cp -r "$SHOP" "$work/shop" && lab debian-images &&
        postgres_image 17-alpine 17 $home/data $home/data && postgres_image 18-alpine 18 $home $home/18/docker &&
        postgres_image 18-same-path 18 $home/data $home/data &&
        sed -i -E 's/^( +)image: .*/&\n\1pull_policy: never/' "$work/shop/compose.yaml" &&
        in_shop 'ctl compose up -d --wait; ctl backup configure --repository ~/repository --schedule @yearly'
}

# sells_with VERSION PERIOD
sells_with() {
    customers_begin "$2"
    eventually 30 "the shop sells" orders_flow
    customers_stop
    says "with PostgreSQL $1" "^$1\." shop_sql 'SHOW server_version'
    prints_nothing "and has all $(orders_taken) acknowledged orders" orders_lost
    customers_start "after-$2" m1
}

# ---- the upgrade ---------------------------------------------------------------------------------------

restore_first() { ctl backup restore --stack shop --at "$(ctl backup ls -q shop | tail -n 1)" "$@"; }

part_tag() {
    local task
    task=$(tasks_of shop_db)
    refuses "a tag with another VOLUME" 'no longer keeps its data' in_shop 'POSTGRES_IMAGE=postgres:18-alpine ctl compose up -d'
    same "leaves the database running" "$task" "$(tasks_of shop_db)"
    refuses "a tag with the same path" 'database files are incompatible with server' \
        in_shop 'POSTGRES_IMAGE=postgres:18-same-path ctl compose up -d'
    says "is not rolled back" paused ctl service inspect --format '{{.UpdateStatus.State}}' shop_db
    check "the former tag" in_shop 'ctl compose up -d --wait' && sells_with 17 tag
}

part_back() { follow $UPGRADE '' '## 3' && follow $UPGRADE '## Go back' '## Remove' && sells_with 17 back; }

part_upgrade() {
    follow $UPGRADE '' '## Go back' && sells_with 18 upgraded && follow $UPGRADE '## Remove' &&
        says "the old volume keeps a backup" 'shop_data ' ctl backup ls shop &&
        says "a restore from before" 'shop_data18 is not in the backup' restore_first --dry-run
}

part_late_back() {
    local edit='s|postgres:18|postgres:17|; s|data18:/var/lib/postgresql|&/data|; s|data18|data17|'
    follow $UPGRADE '' '## 2' &&
        check "17 on a third volume" in_shop "sed -i '$edit' compose.yaml; ctl compose up -d --wait --yes db" &&
        check "loads the dump of 18" in_shop "$(commands docs/$UPGRADE '2. Load the dump into the new version' 2 | sed -n 's/^\$ //p')" &&
        check "the writers start" in_shop 'ctl compose up -d --wait' && sells_with 17 late
}

part_restore() {
    check "the former file" in_shop 'sed -i s/data17/data/ compose.yaml; ctl compose up -d --wait --yes db' &&
        check "and a backup from before" restore_first &&
        eventually 30 "bring its orders back" shop_sql 'SELECT 1 / count(*) FROM orders WHERE placed_at < pg_postmaster_start_time()'
}

# ---- the password manager ------------------------------------------------------------------------------

GPG='gpg --batch --pinentry-mode loopback --passphrase hush'

create_store() {
    env -C "$work" apt-get -qq -o APT::Sandbox::User=root download pass &&
        in_shop "dpkg-deb -x ~/pass_*.deb ~; mkdir -m 700 ~/.gnupg; $GPG --quick-generate-key lab future-default; pass init lab"
}
step_unlock() { check "the store is unlocked" in_shop "echo | gpg -e -r lab | $GPG -d"; }
step_lock() { in_shop 'gpgconf --reload gpg-agent'; }
deployed() { ctl secret ls -q && tasks_of shop_db && tasks_of shop_api; }

part_passwords() {
    local before
    check "a password store" create_store && follow $PASSWORDS '' '## If' || return
    before=$(deployed)
    check "equal values" in_shop './with-secrets ctl compose up -d'
    check "commands without the script" in_shop 'ctl compose ps; ctl compose logs --tail 1 db'
    refuses "a missing entry" 'not in the password store' in_shop 'sed s/db-login/none/ with-secrets | sh -s ctl compose up -d'
    follow $PASSWORDS '## If' '## Rotate' || return
    same "none of this has changed a secret or a task" "$before" "$(deployed)"
    customers_begin rotation
    follow $PASSWORDS '## Rotate' || return
    period_holds rotation
    same "the API has the entry" "$(in_shop 'pass show shop/db-login')" "$(ctl exec shop_api.1 cat /run/secrets/db-login)"
    step_lock
    refuses "a locked store creates no secret" 'larger than 0' in_shop 'pass show shop/mail-key | ctl secret create other -'
    refuses "and updates none" 'larger than 0' in_shop 'pass show shop/mail-key | ctl secret update mail-key -'
    check "a lone line break is accepted" in_shop 'echo "$(pass show shop/mail-key)" | ctl secret create other -'
}

check "the shop, with backups" set_up || finish
customers_start first m1
for part in ${PROOF_PARTS:-tag back upgrade late_back restore passwords}; do "part_$part" || break; done
finish
