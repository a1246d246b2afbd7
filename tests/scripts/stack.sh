#!/usr/bin/env bash
# Runs the stack simulation with fixed seeds, two for each procedure. The seeds must pass, repeat their traces in a
# second process, and reach every branch that Ambient.Sometimes marks.
# usage: tests/scripts/stack.sh [long]    tools/soak stack runs the long form, with seeds that derive from the commit
set -euo pipefail
cd "$(dirname "$0")/../.."
. tools/lib.sh
log=$(mktemp)
trap 'rm -f "$log"' EXIT
first=0 runs=20 repeated=4
[ "${KV_TEST_SIZE:-}" != full ] || runs=100 repeated=100
[ "${1:-}" != long ] || first=$(commit_seed) runs=2000 repeated=100

unreached() {
  grep -rhoP --include='*.cs' 'Ambient\.Sometimes\("\K[^"]+' src | grep -vxFf <(sed -n 's/^reached [0-9]* times: //p' "$log")
}

tools/simulate stack --from "$first" --runs $runs | tee "$log"
# The second process starts at a later seed, which also shows that no seed depends on those before it.
again=$(tools/simulate stack --from $((first + runs - repeated)) --runs $repeated | grep '^seed ')
if grep -vxFf "$log" <<<"$again"; then
  echo "These seeds had another trace in the first process. Compare two runs of: tools/simulate stack --seed N --trace"
  exit 1
fi
# Any change of the product changes what a seed does, so a missed branch gets further seeds before it counts.
for further in 1 2 3 4 5 6; do
  unreached || break
  tools/simulate stack --from $((first + runs + 20 * (further - 1))) --runs 20 | tee -a "$log"
done
if unreached; then
  echo "No seed has reached the branches above. Extend the workloads or faults in tests/KvStore.Metamorphic/WholeStack."
  exit 1
fi
echo "$repeated seeds have repeated their traces, and every marked branch was reached."
