#!/bin/bash
# `ctl ui` with 1 000 services, 500 nodes and 20 000 tasks on three real managers (agents/ui.sh).
set -u
cd "$(dirname "$0")" || exit 1
AGENTS=${AGENTS:-500} TASKS=${TASKS:-20000} SERVICES=${SERVICES:-1000} PARTS=ui exec agents/run.sh
