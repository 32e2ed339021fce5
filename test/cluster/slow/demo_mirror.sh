#!/bin/bash
# The demo holds what it shows on virtual machines: the shop sells and has every order after the loss of its database's host.
# lab: own
# vm: yes
# seconds: 1200
"$(dirname "$0")/../demo.sh" && echo "1 passed, 0 failed"
