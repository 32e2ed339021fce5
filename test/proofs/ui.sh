#!/bin/bash
# The page of `ctl ui` with real tasks: every action with its plan, the diagnosis, logs, usage and history.
# lab: own
# seconds: 600
UI_STEPS="check_actions check_service only_own_requests" exec "$(dirname "$0")/../cluster/test_ui.sh"
