#!/usr/bin/env bash
# Runs program.py and program.ts, which were written for the SDKs of 0.8.0, with the SDKs in a checkout's clients/. It writes nothing there.
# usage: sdks.sh CHECKOUT    CHECKOUT has artifacts/ (tools/up builds them). Needs Python 3.11 with the SDK's libraries, Node.js 20 and npm.
# Each program starts a node of its own on free ports, with the test support of its SDK.
# If the checkout has not installed TypeScript and zod, it installs them in a temporary folder.
# It prints one line for each check, and exits with 1 if one failed, or with 2 if a tool is missing.
set -u
[ $# = 1 ] || { sed -n '3s/^# //p' "$0" >&2; exit 2; }
here=$(cd "$(dirname "$0")" && pwd); checkout=$(cd "$1" && pwd) || exit 2
python=
unset KVCTL_CA KVCTL_CERT KVCTL_KEY KVCTL_PROFILE KVCTL_USER KVCTL_PASSWORD KVCTL_TOKEN_FILE KVSTORE_LOCAL_REGION
export KVSTORE_SERVER=$checkout/artifacts/KvStore.Server/KvStore.Server
export PYTHONPATH=$checkout/clients/python/src PYTHONDONTWRITEBYTECODE=1
tmp=$(mktemp -d); cd "$tmp" || exit 2
trap 'cd /; rm -rf "$tmp"' EXIT
cannot() { echo "FAIL  $1"; exit 2; }
for each in "$checkout/artifacts/clients/bin/python3" python3 /usr/bin/python3; do "$each" -c 'import kvstore' 2>log && python=$each && break; done
[ -n "$python" ] || cannot "no Python can import the SDK: $(tail -n 1 log)"

# The TypeScript SDK is built in a copy.
sdk=$tmp/copy/clients/typescript; mkdir -p "$sdk"; cp "$checkout/LICENSE" copy; tar c -C "$checkout/clients/typescript" --exclude=node_modules --exclude=dist . | tar x -C "$sdk"
modules=$checkout/clients/typescript/node_modules
if [ ! -x "$modules/.bin/tsc" ] || [ ! -d "$modules/zod" ]; then
  modules=$tmp/tools/node_modules; mapfile -t wanted < <(sed -nE 's#.*"(typescript|@types/node|zod)": "([^"]+)".*#\1@\2#p' "$sdk/package.json")
  npm install --prefix tools --silent --ignore-scripts --no-audit --no-fund --no-update-notifier "${wanted[@]}" >/dev/null 2>&1 || cannot "npm could not install TypeScript"
fi
ln -s "$modules" "$sdk/node_modules"

# run NAME COMMAND…: a program that ends with an error counts as a failed check.
run() { NO_PROXY='*' no_proxy='*' timeout 300 "${@:2}" >lines 2>&1 || grep -q '^FAIL' lines || echo "FAIL  $1 ended with an error" >>lines; tee -a all <lines; }
run program.py "$python" "$here/program.py"

# The program sees the package as npm installs it: package.json and the compiled files.
package=node_modules/@kvstore/client; mkdir -p $package; cp "$here/program.ts" .; ln -s "$modules/zod" node_modules; echo '{"type": "module"}' >package.json
run 'the build of the TypeScript SDK' npm run build --silent --no-update-notifier --prefix "$sdk"; cp -r "$sdk/package.json" "$sdk/dist" $package
run 'the compilation of program.ts' "$modules/.bin/tsc" --strict --noEmitOnError --target es2022 --module nodenext --lib es2022,dom --skipLibCheck --typeRoots "$modules/@types" --types node program.ts
[ ! -f program.js ] || run program.ts node program.js

echo "$(grep -c '^ok ' all) passed, $(grep -c '^FAIL' all) failed"
! grep -q '^FAIL' all
