#!/bin/bash
# Checks the page of `ctl ui` with eslint and tsc, and prints only what they find.
# The first run installs both from npm into build/lint, at the versions in package-lock.json.
set -u
cd "$(dirname "$0")/../.." || exit 2
tools=build/lint

test/needs_node.sh || exit 1
command -v npm >/dev/null || { echo "npm is missing; it comes with Node.js" && exit 1; }
mkdir -p $tools
if ! cmp -s test/ui/package-lock.json $tools/installed; then
    cp test/ui/package.json test/ui/package-lock.json $tools
    (cd $tools && npm ci --include=dev --ignore-scripts --no-audit --no-fund --no-update-notifier) >$tools/log 2>&1 ||
        { tail -n 20 $tools/log && echo "npm could not install eslint and typescript" && exit 1; }
    cp test/ui/package-lock.json $tools/installed
fi
cp test/ui/eslint.config.mjs $tools

status=0
$tools/node_modules/.bin/eslint --config $tools/eslint.config.mjs --max-warnings 0 ctl/ui/page || status=1
$tools/node_modules/.bin/tsc --project test/ui --pretty false || status=1
exit $status
