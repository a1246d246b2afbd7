# The checks of a temporary cluster that every installation must pass. The array tested holds its kvctl command.
# shellcheck disable=SC2154 # The script that sources this file sets tested.

check_options=(--time 8s)

check_passes() {
  exits_with 0 "${tested[@]}" check "${check_options[@]}"
  same "$(tail -n 1 out)" Linearizable "the verdict"
  grep -Eq '^Faults: [0-9]+ kills?, [0-9]+ partitions?' out || fail "the check injected no faults"
  same "$(grep -c ' kept$' out)" 5 "the number of promises that were kept"
  grep -q '^No quorum: ' out && grep -q '^Recovery: ' out || fail "the check does not explain its outages"
  ! grep -E '.{81}' err || fail "the progress does not fit 80 columns"
  grep -q Linearizable kvctl-check-*.html || fail "the check wrote no report"
  rm kvctl-check-*.html
}

check_finds_stale_reads() {
  exits_with 10 "${tested[@]}" check --stale-reads --report stale.html "${check_options[@]}"
  same "$(tail -n 1 out)" NotLinearizable "the verdict"
  grep -q ' VIOLATED$' out || fail "the table shows no violation"
  grep -q NotLinearizable stale.html || fail "the report lacks the verdict"
  [ -s stale-files/history.jsonl ] && [ -s stale-files/node-1/log ] || fail "the evidence was not kept"
  rm -r stale.html stale-files
}
