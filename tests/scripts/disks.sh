#!/usr/bin/env bash
# Runs clusters with the real engine on faulty disks. CI runs fixed seeds, and "search" runs new ones.
# usage: tests/scripts/disks.sh [search]
set -euo pipefail
. "$(dirname "$0")/../../tools/lib.sh"

case $* in
  "")
    "$root/tools/simulate" disks --from 1 --runs 11
    "$root/tools/simulate" disks --crash --runs 1
    # In this case, a transient read error changes which pages a start mends.
    "$root/tools/simulate" disks --from 100803 --runs 1
    ;;
  search)
    seed=$(search_seed)
    echo "To repeat this search, set KV_SEED=$seed."
    "$root/tools/simulate" disks --from "$seed" --runs 40
    ;;
  *) echo "usage: $0 [search]" >&2; exit 64 ;;
esac
