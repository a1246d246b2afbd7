#!/usr/bin/env bash
# Runs the stack simulation, or one of its variants. CI runs fixed seeds. With "search", the script runs new seeds and
# checks the coverage requirements.
# usage: tests/scripts/stack.sh [search] [transactions | change-feed | doctor | overload]
set -euo pipefail
. "$(dirname "$0")/../../tools/lib.sh"
cd "$root"
log=$(mktemp)
trap 'rm -f "$log"' EXIT

simulate() { tools/simulate stack "$@" | tee -a "$log"; }

require_procedures() {
  local procedures procedure
  procedures=$(grep -oP 'new\("\K[a-z-]+(?=", )' tests/KvStore.Metamorphic/WholeStack/Procedures/ProcedureList.cs)
  for procedure in $procedures; do
    grep -q "^seed [0-9]*: $procedure," "$log" || { echo "No seed has run the procedure $procedure."; exit 1; }
  done
}

# require_same_traces FROM RUNS: repeats seeds in a second process. If they were not the first seeds of the first
# process, this also shows that no seed depends on those before it.
require_same_traces() {
  local again
  again=$(tools/simulate stack --from "$1" --runs "$2" | grep '^seed ')
  if grep -vxFf "$log" <<<"$again"; then
    echo "These seeds had another trace in the first process. Compare two runs of: tools/simulate stack --seed N --trace"
    exit 1
  fi
}

# Prints the branches that Ambient.Sometimes marks and no seed has reached, and fails if there are none.
find_unreached_branches() {
  grep -rhoP --include='*.cs' 'Ambient\.Sometimes\("\K[^"]+' src tests/KvStore.Metamorphic |
    grep -vxFf <(sed -n 's/^reached [0-9]* times: //p' "$log")
}

# New seeds can miss a rare branch by chance, so fixed seeds have the last word.
require_branches() {
  local from
  for from in 0 10 20 30 40 50; do
    find_unreached_branches || return 0
    simulate --from $from --runs 10
  done
  find_unreached_branches || return 0
  echo "No seed has reached the branches above. Extend the workloads or faults in tests/KvStore.Metamorphic/WholeStack."
  exit 1
}

if [ "${1:-}" = search ]; then
  seed=$(search_seed)
  echo "To repeat this search, set KV_SEED=$seed."
fi

case $* in
  "")
    simulate --from 61 --runs 10
    simulate --from 79 --runs 1 # It has a recovery without spare nodes.
    require_procedures
    require_same_traces 68 1
    ;;
  transactions) simulate transactions --from 200 --runs 3 ;;
  change-feed) simulate change-feed --from 0 --runs 1 ;;
  doctor) simulate doctor --from 0 --runs 1 ;;
  overload) simulate overload --from 0 --runs 1 ;;
  search)
    simulate --from "$seed" --runs 20
    require_same_traces $((seed + 17)) 3
    require_branches
    ;;
  "search transactions")
    # Some combinations are so rare that new seeds could miss them.
    simulate transactions --from 0 --runs 1 --coverage
    simulate transactions --from "$seed" --runs 6
    ;;
  "search change-feed") simulate change-feed --from "$seed" --runs 4 ;;
  # Consecutive seeds take turns at the three APIs.
  "search overload") simulate overload --from "$seed" --runs 3 ;;
  # Consecutive seeds take turns at the kinds of NamedFaults, and the default number of seeds covers each kind.
  "search doctor") simulate doctor --from "$seed" ;;
  *) echo "usage: $0 [search] [transactions | change-feed | doctor | overload]" >&2; exit 64 ;;
esac
