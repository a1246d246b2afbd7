#!/usr/bin/env bash
# The commands, flags, JSON fields and exit codes that kvctl has gained since 0.7.0. Later releases must pass it without a change.
#   KVCTL=/path/to/kvctl KVSTORE_SERVER=/path/to/KvStore.Server ./kvctl.sh
# It starts one node of its own on KVCOMPAT_PORT (default 23300; peers +100, HTTP +200). ../open covers what needs several nodes.
# It prints one line for each check, and exits with 1 if one failed.
set -u
here=$(cd "$(dirname "$0")" && pwd); K=$(realpath "$(command -v "${KVCTL:-kvctl}")") || exit 1
[ -z "${KVSTORE_SERVER:-}" ] || KVSTORE_SERVER=$(realpath "$KVSTORE_SERVER")
port=${KVCOMPAT_PORT:-23300}
unset KVCTL_CA KVCTL_CERT KVCTL_KEY KVCTL_PROFILE KVCTL_USER KVCTL_PASSWORD KVCTL_TOKEN_FILE KVSTORE_LOCAL_REGION
export KVCTL_ENDPOINTS=http://127.0.0.1:$port KVSTORE_WalSegmentMebibytes=4 KVSTORE_RecordMemoryMebibytes=64 KVSTORE_DataGroups=1
tmp=$(mktemp -d); cd "$tmp" || exit 1
trap '"$K" local down --wipe --directory node >/dev/null 2>&1; cd /; rm -rf "$tmp"' EXIT
. "$here/calls.sh"

# run ARGS…: runs kvctl with $input as its standard input. The facts are exit=…, out=… with all words of the output, err=…, and the values of JSON output.
run() {
  timeout 120 "$K" --timeout "${patience:-30s}" "$@" >out 2>err <<<"${input:-}"
  { echo "exit=$?"; echo "out=$(tr -s '[:space:]' ' ' <out | sed 's/ $//')"; echo "err=$(tr '\n' ' ' <err)"; [[ " $* " != *' -o json '* ]] || flatten <out; } >facts
}
# check NAME EXIT OUTPUT ARGS…: the exit code is EXIT, and the words of the output match the extended regular expression.
check() { run "${@:4}"; holds "$1" "exit=$2" "out=$3"; }
# imports NAME INPUT FACT [OPTION…]: the input has one record, with the id 1 and this fact.
imports() {
  local prefix=import$((passed + failed)); input=$2 run import --key "$prefix/{id}" "${@:4}"
  "$K" get "$prefix/1" --timeout 30s 2>&1 | flatten >>facts; holds "import: $1" exit=0 out=1 "$3"
}
any='.*'
check 'local up' 0 "$any" local up --nodes 1 --base-port "$port" --directory node

check 'index create --per-tenant --subprefix' 0 "$any" index create org/ login --per-tenant --subprefix users/ --field /login --unique
for key in acme/users/1 zeta/users/1 acme/files/1; do check "the same value in $key" 0 "$any" put org/$key '{"login":"ann"}'; done
check 'a duplicate within a tenant' 4 "$any" put org/acme/users/2 '{"login":"ann"}'
check 'the tenant is the first value of a query' 0 org/acme/users/1 index query org/ login acme ann --keys-only
run index create org/ part --per-tenant --segments 2 --field /login; check '--segments' 0 org/acme/files/1 index query org/ part acme/files ann --keys-only

imports '--encoding' $'id,name\n1,Zo\xeb' 'name="Zoë"' --encoding windows-1252
imports '--header-line' $'Exported,2026-03-01\nid,name\n1,Ada' 'name="Ada"' --header-line 2
imports '--escape backslash' $'id\tname\n1\t\\N' 'name=null' --escape backslash
imports '--escape none' $'id,name\n1,"a' 'name="\\("|u0022)a"' --escape none
imports '--escape quotes, and a quote within a cell' $'id,name\n1,27" monitor' 'name="27\\("|u0022) monitor"' --escape quotes
imports 'an unnamed first column' $',id,name\n0,1,Ada' 'column1="0"'
imports 'a rule line and a row count' $'id|name\n---|----\n1|Ada\n(1 row)' 'name="Ada"'
input=$(printf 'id,name\n%05000d,Ada' 1) check 'import --dry-run finds a key that is too long' '[1-9]' "$any" import --key '{id}' --dry-run

run backup create saved; run del org/acme/users/1; run put org/acme/users/2 '{"login":"ann"}'
run restore saved --prefix org/acme/users/1; holds 'a restore names a conflict, and exits with 4' exit=4 'err=.*org/acme/users/1.*'

# A checkout builds the fault runner only on demand, so the check itself does not run.
run check --help; holds 'the options of check' exit=0 'out=.*--'{time,rate,stale-reads,etcd,prefix,report,seed}' .*'
# A busy machine or a full disk is a real problem.
run doctor -o json; holds 'doctor exits with 0 only without problems' 'problems.length=[0-9]+' "exit=$(grep -cx 'problems.length=[1-9].*' facts)"
run local kill 1 --directory node; patience=1s check 'doctor, if no node responds' 5 "$any" doctor

echo "$passed passed, $failed failed"
[ $failed = 0 ]
