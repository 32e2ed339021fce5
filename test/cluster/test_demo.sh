#!/bin/bash
# The demo holds what it shows.
# lab: own
# seconds: 480
# check: failover
# failover: yes
PATIENCE=3 "$(dirname "$0")/demo.sh" && echo "1 passed, 0 failed"
