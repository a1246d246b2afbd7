#!/usr/bin/env bash
# Runs the quick proofs in tests/etcd, which check that programs for etcd work unmodified.
set -euo pipefail
"$(dirname "$0")/../../tools/dev/etcd-compatibility" --no-install --quick | sed -E 's/^[a-z-]+ +passed /= &/'
