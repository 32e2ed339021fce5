#!/bin/bash
# The README's commands work on Debian 13 too, where Docker's client has packages of its own.
# lab: own
# seconds: 900
PROOF_SYSTEM=debian13 exec "$(dirname "$0")/readme.sh"
