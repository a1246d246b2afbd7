#!/usr/bin/env bash
# Runs program.py and program.ts, which were written for the SDKs of 0.5.0, with the SDKs in a checkout's clients/. It writes nothing there.
# usage: sdks.sh CHECKOUT    CHECKOUT has artifacts/ (tools/up builds them). Needs Python 3.11 with httpx, Node.js 20 and npm.
# It starts a node of its own on KVCOMPAT_PORT (default 26300; peers +100, HTTP +200). If the checkout has not installed TypeScript, it installs it in a temporary folder.
# It prints one line for each check, and exits with 1 if one failed, or with 2 if a tool is missing.
set -u
[ $# = 1 ] || { sed -n '3s/^# //p' "$0" >&2; exit 2; }
here=$(cd "$(dirname "$0")" && pwd); checkout=$(cd "$1" && pwd) || exit 2
K=$checkout/artifacts/KvStore.Cli/kvctl port=${KVCOMPAT_PORT:-26300} python=
unset KVCTL_CA KVCTL_CERT KVCTL_KEY KVCTL_PROFILE KVCTL_USER KVCTL_PASSWORD KVSTORE_LOCAL_REGION
export KVSTORE_SERVER=$checkout/artifacts/KvStore.Server/KvStore.Server KVCTL_ENDPOINTS=http://127.0.0.1:$port KVSTORE_WalSegmentMebibytes=4 KVSTORE_RecordMemoryMebibytes=64 KVSTORE_DataGroups=2
tmp=$(mktemp -d); cd "$tmp" || exit 2
trap '"$K" local down --wipe --directory cluster >/dev/null 2>&1; cd /; rm -rf "$tmp"' EXIT
cannot() { echo "FAIL  $1"; exit 2; }
for each in "$checkout/artifacts/clients/bin/python3" python3 /usr/bin/python3; do "$each" -c 'import httpx; from datetime import UTC' 2>/dev/null && python=$each && break; done
[ -n "$python" ] || cannot "Python 3.11 with httpx is not installed"
tsc=$checkout/clients/typescript/node_modules/.bin/tsc
if [ ! -x "$tsc" ]; then
  tsc=$tmp/tools/node_modules/.bin/tsc; version=$(sed -nE 's/.*"typescript": "([^"]+)".*/\1/p' "$checkout/clients/typescript/package.json")
  npm install --prefix tools --silent --ignore-scripts --no-audit --no-fund --no-update-notifier "typescript@$version" >/dev/null 2>&1 || cannot "npm could not install TypeScript"
fi
{ "$K" local up --nodes 1 --base-port "$port" --directory cluster && "$K" keyspace create python --timeout 30s && "$K" keyspace create typescript --timeout 30s; } >log 2>&1 || cannot "no cluster: $(tail -n 1 log)"

# run NAME COMMAND…: a program that ends with an error counts as a failed check.
run() { NO_PROXY='*' no_proxy='*' timeout 300 "${@:2}" >lines 2>&1 || grep -q '^FAIL' lines || echo "FAIL  $1 ended with an error" >>lines; tee -a all <lines; }
PYTHONPATH=$checkout/clients/python/src PYTHONDONTWRITEBYTECODE=1 run program.py "$python" "$here/program.py" "$KVCTL_ENDPOINTS" python

# The program sees the package as npm installs it: package.json and the compiled files.
package=node_modules/@kvstore/client; mkdir -p $package; cp "$checkout/clients/typescript/package.json" $package; cp "$here/program.ts" .; echo '{"type": "module"}' >package.json
run 'the build of the TypeScript SDK' "$tsc" -p "$checkout/clients/typescript" --outDir $package/dist
run 'the compilation of program.ts' "$tsc" --strict --noEmitOnError --target es2022 --module nodenext --lib es2022,dom --skipDefaultLibCheck program.ts
[ ! -f program.js ] || run program.ts node program.js "$KVCTL_ENDPOINTS" typescript

echo "$(grep -c '^ok ' all) passed, $(grep -c '^FAIL' all) failed"
! grep -q '^FAIL' all
