#!/usr/bin/env bash
# Checks that no call fails while nodes are added, removed and replaced.
set -euo pipefail
"$(dirname "$0")/../../tools/dev/nodes-test" 0 0 200 | sed 's/^/= /'
