#!/bin/bash
# The demo holds what it shows.
# lab: own
# seconds: 240
# gate: failover
# failover: yes
FULL=0 PATIENCE=3 "$(dirname "$0")/demo.sh" && echo "1 passed, 0 failed"
