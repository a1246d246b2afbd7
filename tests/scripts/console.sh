#!/usr/bin/env bash
# Tests the web console in Chromium, and checks the types of its scripts and lints them.
# usage: tests/scripts/console.sh [long]    the long form has sign-in, a proxy, the other pages and the checker's report
set -euo pipefail
. "$(dirname "$0")/../../tools/lib.sh"
cd "$(dirname "$0")/../console"
PATH=$PATH:/usr/sbin:/sbin
for program in node npm chromium strace nft; do
  command -v $program >/dev/null || { echo "skipped console: $program is missing (tests/console/install-tools.sh)"; exit 0; }
done
"${unshare[@]}" --net true 2>/dev/null || { echo "skipped console: no network namespace can be made here"; exit 0; }

if [ "${1:-}" = long ]; then
  build_jepsen
  for page in access records jobs diagnosis report; do ./run --test-reporter=spec $page.test.js; done
  exit
fi

./run --test-reporter=spec console.test.js
node_modules/.bin/tsc
cd ../..
tests/console/node_modules/.bin/oxlint --deny-warnings tests/console src/KvStore.Server/WebConsole/Assets
