#!/bin/bash
# The tutorial is true: `ctl cluster create` installs the package on machines with systemd, and the shop runs on them.
# lab: own
# seconds: 300
# failover: yes
PAGES=tutorial exec "$(dirname "$0")/slow/manual.sh"
