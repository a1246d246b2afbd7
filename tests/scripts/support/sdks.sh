# Sourced after tools/lib.sh by the scripts that run the conformance suite in tests/clients.
# shellcheck disable=SC2154 # tools/lib.sh sets root, configuration, kvctl, directory and base_port.
. "$root/tests/scripts/support/building.sh"
export PATH=$root/artifacts/clients/bin:$PATH PYTHONDONTWRITEBYTECODE=1 PIP_DISABLE_PIP_VERSION_CHECK=1 RUFF_NO_CACHE=true
export npm_config_update_notifier=false REDOCLY_TELEMETRY=off
pip=(python3 -m pip install --quiet --root-user-action ignore --no-index --no-deps)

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
  for cluster in app plain; do env -C "$directory/$cluster" "$kvctl" local down --wipe >down.out 2>&1 || cat down.out; done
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

# install_sdks SOURCES: installs the three SDKs of a checkout or a release, and the suite with its drivers.
install_sdks() {
  local version
  peer=$1/tests/KvStore.SdkPeer/bin/$configuration/net10.0/KvStore.SdkPeer.dll
  node_tools=$1/clients/typescript/node_modules
  if [ "$1" = "$root" ] && is_test_run; then
    pack_once "$directory"
    cp -p "$feed"/kvstore?client-*.{tgz,whl} .
  else
    if stale "$peer" "$1"/{src,tests/KvStore.SdkPeer}; then (root=$1 build tests/KvStore.SdkPeer); touch "$peer"; fi
    "$1/clients/pack" .
  fi

  # The file names of the packages contain this version, so installing them by name checks that both have it.
  version=$(sed -n 's|.*<Version>\(.*\)</Version>.*|\1|p' "$1/Directory.Build.props")
  echo '{ "type": "module" }' >package.json
  npm install --offline --no-audit --no-fund --silent "./kvstore-client-$version.tgz"
  "${pip[@]}" --target site "kvstore_client-$version-py3-none-any.whl"
  ln -s "$node_tools" "$directory/node_modules"
  export PYTHONPATH=$PWD/site KVCTL=$kvctl

  cp -r "$root"/clients/typescript/test/{driver,open-transactions}.ts "$root"/tests/clients/* .
}

compile_driver_unchecked() {
  "$node_tools/.bin/tsc" --noCheck --noResolve --lib es5 --typeRoots none --target es2022 --module nodenext \
    driver.ts open-transactions.ts
}

run_kvctl() { "$kvctl" --timeout 120s "$@" >>kvctl.log 2>&1 || { cat kvctl.log; exit 1; }; }

# On a busy machine, the nodes can need longer than `local up` waits. Repeating the command continues the wait.
start_cluster() { "$kvctl" local up "$@" >>kvctl.log 2>&1 || run_kvctl local up "$@"; }

# start_clusters: starts a secure cluster and a plain-text cluster from KVSTORE_SERVER. The secure cluster has one user
# with a certificate and one with a password. Most examples and scenarios use the plain-text cluster.
start_clusters() {
  export KVSTORE_WalSegmentMebibytes=8
  start_cluster --secure --base-port "$base_port"
  start_cluster --directory ../plain/.kvstore --base-port "$plain_port"

  head -c 18 /dev/urandom | base64 >.kvstore/certs/app.password
  run_kvctl user init kvctl
  run_kvctl user add app --role admin --with-password <.kvstore/certs/app.password
}

# run_suite [OPTION OF pytest...]
run_suite() {
  SECURE_PORT=$base_port PLAIN_PORT=$plain_port DOTNET_DRIVER=$peer \
    timeout 30m pytest --quiet -p no:cacheprovider "$@" test_conformance.py | sed -E '$ s/^/= /'
}
