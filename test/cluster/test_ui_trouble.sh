#!/bin/bash
# The page of `ctl ui` with real tasks: the diagnosis, logs, usage, history,
# a failing network path and a drain that moves a volume.
# lab: own
# seconds: 150
UI_STEPS="check_service check_trouble only_own_requests" exec "$(dirname "$0")/test_ui.sh"
