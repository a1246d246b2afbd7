#!/usr/bin/env bash
# No call fails while nodes come, go and are replaced.
set -euo pipefail
"$(dirname "$0")/../../tools/dev/nodes-test" 0 | sed 's/^/= /'
