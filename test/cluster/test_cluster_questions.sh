#!/bin/bash
# Which of ssh's questions the cluster commands answer from memory, and what they do while a login takes long.
# A script stands for ssh, because the questions need tokens and PAM modules.
# lab: own
# seconds: 30
. "$(dirname "$0")/lib/test.sh"
programs=${SKEP_BUILD:-$(cd "$here/../.." && pwd)/build/release}
home=$(mktemp -d)
mkdir -p "$home/bin"

# visit SCRIPT [QUESTION ANSWER]...: ssh runs the script for each of two hosts.
visit() {
    printf '#!/bin/sh\n%s\n' "$1" >"$home/bin/ssh" && chmod +x "$home/bin/ssh"
    : >"$home/notes"
    env -u SSH_ASKPASS -u SKEP_HOST -u SKEP_CONTEXT -u XDG_CONFIG_HOME HOME="$home" TMPDIR="$home" PATH="$home/bin:$programs:$PATH" \
        python3 "$here/machines/terminal.py" "ctl context create --force c a.invalid b.invalid >/dev/null 2>&1; ctl --context c cluster upgrade" "${@:2}" >"$home/log"
}
# answers QUESTION: prints what the two logins get if the user would type "one" and then "two".
answers() {
    visit "case \"\$*\" in *' sh') \$SSH_ASKPASS \"$1\" >>~/notes ;; esac; exit 255" ': $' one ': $' two
    paste -sd ' ' "$home/notes"
}

same "a passphrase is asked for once" "one one" "$(answers "Enter passphrase for key 'k': ")"
same "so is a server's password" "one one" "$(answers '(u@h) Password: ')"
same "a PIN is not repeated" "one two" "$(answers 'Enter PIN for ED25519-SK key k: ')"
same "nor is a server's code, whatever it is called" "one two" "$(answers "(u@h) Enter passphrase for key 'k': ")"

# shellcheck disable=SC2016
visit 'case "$*" in *"a.invalid sh") echo login >>~/notes ;; *) exit 255 ;; esac
$SSH_ASKPASS "Enter passphrase for key k: " >/dev/null 2>&1 &
sleep 3; echo "Connection timed out during banner exchange" >&2; exit 255'
same "a login that has timed out during a question is repeated once" 2 "$(wc -l <"$home/notes")"
says "an open question does not leave the echo off" 'status 1 with the echo on' cat "$home/log"
prints_nothing "nothing is left behind" find "$home" -name 'skep-ask-*'

visit 'case "$*" in *"a.invalid sh") sleep 17 ;; esac; exit 255'
says "a long login shows a sign of life" '^  0:15 ssh://a.invalid: Log in$' cat "$home/log"
rm -rf "$home"
finish
