#!/usr/bin/env bash
# Runs every example in kvctl's help, unchanged, against a three-node cluster. Each must exit with 0. The examples are
# read from the golden file Help.txt, which HelpTests compares with the real help.
# usage: tests/scripts/examples.sh [HELP_FILE]
set -euo pipefail
. "$(dirname "$0")/../../tools/lib.sh"
. "$root/tests/scripts/support/assertions.sh"
help=$(realpath "${1:-$root/tests/KvStore.Cli.Tests/Help.txt}")
build_product
claim_cluster
# Put a kvctl wrapper on the PATH, because the examples call `kvctl` by name, also from subshells. The wrapper adds
# --base-port to `kvctl local up`, which would otherwise use the default ports.
mkdir "$directory/bin"
cat >"$directory/bin/kvctl" <<END
#!/bin/sh
case "\$1 \$2" in "local up") set -- "\$@" --base-port $base_port;; esac
exec "$kvctl" "\$@"
END
chmod +x "$directory/bin/kvctl"
export PATH=$directory/bin:$PATH
cd "$directory"
trap 'kvctl local down --wipe >"$directory/down" 2>&1 || cat "$directory/down"; rm -rf "$directory"' EXIT
export KVSTORE_WalSegmentMebibytes=8
count=0

pass() { count=$((count + 1)); }
diagnose() { cat "$directory/out" "$directory/err"; }
run() {
  local code=0
  bash -o pipefail -c "$1" </dev/null >"$directory/out" 2>"$directory/err" || code=$?
  [ $code -eq 0 ] || fail "exit code $code: $1"
}
anew() { run "kvctl local down --wipe && kvctl local up"; }
# start EXAMPLE: runs the example in the background, and sets pid.
start() {
  : >"$directory/out"
  bash -c "exec $1" </dev/null >"$directory/out" 2>"$directory/err" & pid=$!
}

# interrupted EXAMPLE COMMAND...: starts a long-running example, waits for its output, runs the command, and then
# interrupts the example.
interrupted() {
  local example=$1 code=0; shift
  start "$example"
  until [ -s "$directory/out" ]; do kill -0 $pid || fail "ended by itself: $example"; sleep 0.05; done
  local held=$pid
  "$@"
  kill -TERM $held
  wait $held || code=$?
  [ $code -eq 0 ] || fail "exit code $code after an interrupt: $example"
}

# written EXAMPLE: runs an example that waits for a write, and writes until it exits.
written() {
  local example=$1
  start "$example"
  while kill -0 $pid 2>/dev/null; do kvctl put user/1 ada >/dev/null; sleep 0.05; done
  wait $pid || fail "exit code $?: $example"
}

# secured EXAMPLE: runs the example on a cluster with TLS, which users require. kvctl finds that cluster through
# .kvstore/profile.json.
secured() {
  [ -f .kvstore/profile.json ] || run "kvctl local down --wipe && kvctl local up --secure --nodes 1"
  run "unset KVCTL_ENDPOINTS; $1"
}

# Create a JSON Web Key Set file, so that the nodes never contact the token issuer that an example names.
modulus=$(openssl genrsa 2048 | openssl rsa -noout -modulus | cut -d= -f2 | basenc -d --base16 | basenc --base64url -w 0)
echo "{\"keys\":[{\"kty\":\"RSA\",\"kid\":\"1\",\"e\":\"AQAB\",\"n\":\"${modulus//=/}\"}]}" >keys.json

run "kvctl local up"
while read -r example; do
  case $example in "kvctl user "* | "kvctl role "* | "kvctl issuer "* | "kvctl cert "*revo*) ;; *) [ ! -f .kvstore/profile.json ] || anew ;; esac
  case $example in
    "kvctl user add "* | "kvctl role grant "*) secured "kvctl role add app && $example" ;;
    "kvctl user password "*) secured "kvctl user add app && echo 'open sesame' | $example" ;;
    "kvctl user grant "*) secured "kvctl user add ada && $example" ;;
    "kvctl role add "*) secured "kvctl role delete app && $example" ;;
    "kvctl issuer trust "*) trust="$example --keys keys.json"; secured "$trust" ;;
    "kvctl issuer grant "*) secured "$trust && $example" ;;
    "kvctl cert revoke "*) secured "rm -r certs && ln -s .kvstore/certs . && kvctl cert create client app && $example" ;;
    "kvctl user "* | "kvctl role "* | "kvctl issuer "* | "kvctl cert "*revo*) secured "$example" ;;
    "kvctl check "*) continue ;; # check.sh runs this command.
    "kvctl kubernetes "*) continue ;; # These run only in pods, which chart.sh tests.
    "kvctl standby "*" --endpoints "*) continue ;; # These need a second cluster. manual.sh starts one when it runs the commands in docs/operating/standby.md.
    "source <("*) run "$example && complete -p kvctl" ;; # The command source ignores the exit code of kvctl.
    "kvctl queue "*) run "kvctl put queue/mails/sequence 0"; run "$example" ;;
    "kvctl watch "*) written "$example" ;;
    "kvctl elect leader "*) interrupted "kvctl elect scheduler somebody" run "$example" ;;
    "kvctl elect "* | "kvctl backup run "*) interrupted "$example" true ;;
    "kvctl change-feed "*)
      interrupted "kvctl backup run backups --every 1s" run "$example | grep -m 1 checkpoint"
      run "kvctl backup stop backups" ;;
    "kvctl cert create ca"*) run "rm -rf certs"; run "$example" ;;
    "kvctl etcd restore "*)
      command -v etcdctl >/dev/null || { echo "skipped $example: etcdctl is not installed"; continue; }
      anew; run "etcdctl --endpoints 127.0.0.1:$base_port snapshot save snapshot.db"; run "$example" ;;
    "kvctl cluster recover "*) run "kvctl local kill 2 && kvctl local kill 3"; run "$example"; run "kvctl local up" ;;
    "kvctl node drain 2") run "kvctl local add"; run "$example" ;;
    "kvctl node remove "*) run "kvctl node drain 2"; run "$example" ;;
    "kvctl node add "*) run "${example%% 127*} 127.0.0.1:$((base_port + 3)) 127.0.0.1:$((base_port + 103))"; run "kvctl node remove 4"; anew ;;
    "kvctl node replace "*) anew; run "kvctl local kill 2 && rm -r .kvstore/node-2 && kvctl local restart 2"; run "$example" ;;
    "kvctl keyspace quota "* | "kvctl keyspace drop "*) run "kvctl keyspace create orders --if-not-exists"; run "$example"; [[ $example != *drop* ]] || anew ;;
    "kvctl keyspace place "*)
      run "kvctl local down --wipe && kvctl local up --regions eu,us,ap && kvctl keyspace create orders"
      run "$example" ;;
    # The earlier example of `kvctl range split` has created the ranges 7 and 8.
    "kvctl range merge "*) run "kvctl range move 7 1 && kvctl range move 8 1"; run "$example" ;;
    "kvctl local "*) run "kvctl local up"; run "$example"; [ "$example" != "kvctl local pause 1" ] || run "kvctl local resume 1" ;;
    *) run "$example" ;;
  esac
  pass
done < <(grep -A 1 '^Example:' "$help" | grep -v -e '^Example:' -e '^--' | awk '!seen[$0]++')
[ $count -ge 35 ] || fail "only $count examples were found"
echo "= $count examples"
