#!/usr/bin/env bash
# Programs that were written for etcd work unmodified: the quick part of the proofs in tests/etcd.
set -euo pipefail
"$(dirname "$0")/../../tools/dev/etcd-compatibility" --quick --no-install | sed -E 's/^[a-z-]+ +passed /= &/'
