#!/usr/bin/env bash
# Checks that no call fails while nodes are added, removed and replaced.
set -euo pipefail
puts_per_second=200
[ "${KV_TEST_SIZE:-}" != full ] || puts_per_second=0
"$(dirname "$0")/../../tools/dev/nodes-test" 0 0 $puts_per_second | sed 's/^/= /'
