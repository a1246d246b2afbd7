# Sourced after tools/lib.sh by the scripts that use the SDKs in clients/.
# shellcheck disable=SC2154 # tools/lib.sh sets root, configuration, kvctl, directory and base_port.
. "$root/tests/scripts/support/building.sh"
export PATH=$root/artifacts/clients/bin:$PATH PYTHONDONTWRITEBYTECODE=1 PIP_DISABLE_PIP_VERSION_CHECK=1 RUFF_NO_CACHE=true
export npm_config_update_notifier=false REDOCLY_TELEMETRY=off
pip=(python3 -m pip install --quiet --root-user-action ignore --no-index --no-deps)
node_tools=$root/clients/typescript/node_modules
peer=$root/tests/KvStore.SdkPeer/bin/$configuration/net10.0/KvStore.SdkPeer.dll

# need_sdk_tools PART: ends the script if a tool is missing. It only looks for the modules, because imports take seconds.
need_sdk_tools() {
  local modules=(anyio flit_core httptools httpx mypy opentelemetry.sdk pip pydantic pytest ruff sphinx)
  local finder='import importlib.util, sys; sys.exit(not all(map(importlib.util.find_spec, sys.argv[1:])))'
  if command -v npm >/dev/null && python3 -c "$finder" "${modules[@]}" 2>/dev/null; then return; fi
  echo "skipped $1: Node.js or the Python tools are missing (tests/clients/install-tools.sh)"
  exit 0
}

stop_clusters() {
  local cluster
  for cluster in "$directory"/{app,plain}; do
    [ ! -d "$cluster/.kvstore" ] || env -C "$cluster" "$kvctl" local down --wipe >down.out 2>&1 || cat down.out
  done
}

# enter_application: claims ports, and changes to an empty application directory outside the checkout.
enter_application() {
  claim_cluster
  unset KVCTL_ENDPOINTS
  plain_port=$((base_port + 5))
  mkdir "$directory"/{app,plain}
  cd "$directory/app" || exit 1
  trap 'stop_clusters; rm -rf "$directory"' EXIT
}

# Two test scripts can get here at once, and clients/pack takes the same lock.
install_node_tools() {
  env -C "$root/clients/typescript" flock . sh -c '[ node_modules/.package-lock.json -nt package-lock.json ] || npm ci --loglevel error'
}

# install_sdks: installs the packages for Python and TypeScript, and the suite with its drivers. The scripts of a test run
# share the packages.
install_sdks() {
  local version packages=${KV_RUN_DIRECTORY:-$directory}/sdks
  (
    flock 9
    [ -d "$packages" ] || { "$root/clients/pack" --no-reference "$packages.partial" && mv "$packages.partial" "$packages"; }
  ) 9>"$packages.lock"
  cp -p "$packages"/* .

  # The file names of the packages contain this version, so installing them by name checks that both have it.
  version=$(sed -n 's|.*<Version>\(.*\)</Version>.*|\1|p' "$root/Directory.Build.props")
  echo '{ "type": "module" }' >package.json
  npm install --offline --no-audit --no-fund --silent "./kvstore-client-$version.tgz"
  "${pip[@]}" --target site "kvstore_client-$version-py3-none-any.whl"
  ln -s "$node_tools" "$directory/node_modules"
  export PYTHONPATH=$PWD/site KVCTL=$kvctl

  cp -r "$root"/clients/typescript/test/{defaults,driver,iterators,open-transactions}.ts "$root"/tests/clients/* .
}

compile_unchecked() { "$node_tools/.bin/tsc" --noCheck --noResolve --lib es5 --typeRoots none --target es2022 --module nodenext "$@"; }
compile_driver_unchecked() { compile_unchecked defaults.ts driver.ts iterators.ts open-transactions.ts; }
compile_typescript() { "$node_tools/.bin/tsc" --strict --skipLibCheck --target es2022 --module nodenext --types node "$@"; }
check_python_types() { mypy --config-file "$root/clients/python/pyproject.toml" --no-error-summary "$@"; }

run_kvctl() { "$kvctl" --timeout 120s "$@" >>kvctl.log 2>&1 || { cat kvctl.log; exit 1; }; }

# On a busy machine, the nodes can need longer than `local up` waits. Repeating the command continues the wait.
start_cluster() {
  for _ in {1..5}; do ! "$kvctl" local up "$@" >>kvctl.log 2>&1 || return 0; done
  run_kvctl local up "$@"
}

# start_clusters: starts a secure cluster and a plain-text cluster from KVSTORE_SERVER. The secure cluster has one user
# with a certificate and one with a password. Most examples and scenarios use the plain-text cluster.
start_clusters() {
  export KVSTORE_WalSegmentMebibytes=8
  export NODE_EXTRA_CA_CERTS=$PWD/.kvstore/certs/ca.crt
  # The scenarios of overload.py create this user, whose rate limit refuses calls as an overloaded node does.
  KVSTORE_SharesOfUsers=throttled=0/64KiB start_cluster --secure --nodes "${SECURE_NODES:-3}" --base-port "$base_port"
  (
    # The short form stops no node of this cluster, so an election could only follow from a stall of a busy machine.
    [ "${SUITE_FORM:-}" != short ] || export KVSTORE_ElectionTimeoutMinMilliseconds=8s KVSTORE_ElectionTimeoutMaxMilliseconds=10s
    start_cluster --directory ../plain/.kvstore --base-port "$plain_port"
  )

  head -c 18 /dev/urandom | base64 >.kvstore/certs/app.password
  run_kvctl user init kvctl
  run_kvctl user add app --role admin --with-password <.kvstore/certs/app.password
}

# extract_examples LANGUAGE PAGE: saves the examples of a page, if it has any, as one program for these clusters.
extract_examples() {
  local extension=py
  [ "$1" = python ] || extension=ts
  grep -qx "\`\`\`$1" "$2" || return 0
  sed -n "/^\`\`\`$1\$/,/^\`\`\`\$/p" "$2" | grep -v '^```' |
    sed -E "s|http://127.0.0.1:7101|http://127.0.0.1:$plain_port|; s|https://127.0.0.1:7101|https://127.0.0.1:$base_port|" \
      >"example_$(basename "$2" .md | tr - _).$extension"
}

# run_examples: each extracted program must print the lines that its comments announce with "=>".
run_examples() {
  local source
  for source in example_*; do
    case $source in
      *.py) python3 "$source" >printed ;;
      *.ts) node "${source%.ts}.js" >printed ;;
      *) continue ;;
    esac
    sed -nE 's/.*(\/\/|#) => //p' "$source" | diff --label "$source" - printed
    (cd ../plain && run_kvctl --endpoints "127.0.0.1:$plain_port" del --all)
  done
}

# run_suite [OPTION OF pytest...]
run_suite() {
  is_test_run || ! stale "$peer" "$root"/{src,tests/KvStore.SdkPeer} || { build tests/KvStore.SdkPeer; touch "$peer"; }
  SECURE_PORT=$base_port PLAIN_PORT=$plain_port DOTNET_DRIVER=$peer \
    timeout 30m pytest --quiet -p no:cacheprovider "$@" test_conformance.py | sed -E '$ s/^/= /'
}
