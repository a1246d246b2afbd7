#!/usr/bin/env bash
# Checks that each planted bug is detected by the run that is known to expose it.
# With KV_TEST_SIZE=full, each of these runs is repeated without its bug, and must then pass.
set -euo pipefail
"$(dirname "$0")/../../tools/simulate" --plants pinned
"$(dirname "$0")/../../tools/simulate" metamorphic --plants all
"$(dirname "$0")/../../tools/simulate" stack --plants all --from 10 --runs 100
