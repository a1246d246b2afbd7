# Sourced by the scripts in tools/: where things are, and building what is not built.
root=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)
configuration=Release
server=$root/artifacts/KvStore.Server/KvStore.Server
kvctl=$root/artifacts/KvStore.Cli/kvctl
# The quick test run has built the solution, and uses those programs instead of publishing native ones.
if [ "${KV_PROGRAMS:-}" = solution ]; then
  server=$root/src/KvStore.Server/bin/$configuration/net10.0/KvStore.Server
  kvctl=$root/src/KvStore.Cli/bin/$configuration/net10.0/kvctl
fi
export DOTNET_CLI_TELEMETRY_OPTOUT=1 DOTNET_NOLOGO=1 DOTNET_SKIP_FIRST_TIME_EXPERIENCE=1

export KVSTORE_SERVER=$server
# How kvctl's own messages call it, so that what they show can be pasted.
if [ "$PWD" = "$root" ]; then KVCTL_COMMAND=tools/kvctl; else KVCTL_COMMAND=$(printf %q "$root/tools/kvctl"); fi
export KVCTL_COMMAND
# A kvctl that is no native program looks for the runtime.
if [ -z "${DOTNET_ROOT:-}" ] && command -v dotnet >/dev/null; then DOTNET_ROOT=$(dirname "$(readlink -f "$(command -v dotnet)")"); export DOTNET_ROOT; fi

# Options of kvctl bench that load each of the four ranges of a new cluster.
every_range=(--prefix bench/ --prefix job/ --prefix page/ --prefix visit/)

need_sdk() {
  command -v dotnet >/dev/null || { echo "The .NET 10 SDK is missing: dotnet is not on the PATH (https://dotnet.microsoft.com/download)." >&2; exit 1; }
  dotnet --version >/dev/null 2>&1 || { echo "The .NET 10 SDK is missing; installed are: $(dotnet --list-sdks | cut -d' ' -f1 | paste -sd' ')" >&2; exit 1; }
}

# stale OUTPUT SOURCE_DIR...: true when a source is newer than the output.
stale() {
  local output=$1; shift
  [ -f "$output" ] || return 0
  [ -n "$(find "$@" "$root/Directory.Build.props" "$root/Directory.Packages.props" "$root/tools/kvprofile/kvstore.mibc" \( -name bin -o -name obj \) -prune -o -type f -newer "$output" -print -quit)" ]
}

# build PROJECT...: quietly, and the compiler's words when it fails.
build() {
  need_sdk
  local log project
  log=$(mktemp)
  for project in "$@"; do
    if ! dotnet build "$root/$project" -c $configuration -v q -nologo >"$log" 2>&1; then
      cat "$log" >&2; rm -f "$log"
      echo "Building $project failed." >&2
      exit 1
    fi
  done
  rm -f "$log"
}

# publish PROJECT...: into artifacts/, as native programs, which neither start slowly nor compile while they run. Where there is no linker, or no such compiler in the registry, it says so
# and they run on the runtime, compiled ahead of time as far as that goes.
publish() {
  need_sdk
  local log project output linker variant
  linker=$(command -v clang || command -v gcc || echo "")
  [ -n "$linker" ] || echo "Neither clang nor gcc is installed: $* will run on the runtime." >&2
  # For a quick try of a change: compiling natively takes minutes.
  if [ "${KV_NATIVE:-yes}" = no ]; then linker=""; fi
  log=$(mktemp)
  for project in "$@"; do
    output=$root/artifacts/$(basename "$project")
    for variant in ${linker:+"--use-current-runtime -p:PublishAot=true -p:CppCompilerAndLinker=$linker${KV_CPU:+ -p:IlcInstructionSet=$KV_CPU}"} "--use-current-runtime --no-self-contained -p:PublishReadyToRun=true" ""; do
      rm -rf "$output"
      case $variant in
        *PublishAot*) echo "  $project: restoring packages and compiling a native program …" >&2 ;;
        *) echo "  $project: restoring packages and compiling for the .NET runtime …" >&2 ;;
      esac
      # In folders of its own: else it and the ordinary build would compile everything anew after each other.
      # shellcheck disable=SC2086
      if dotnet publish "$root/$project" -c $configuration $variant -p:RunAnalyzers=false --artifacts-path "$root/artifacts/publishing" -o "$output" -v q -nologo >"$log" 2>&1; then
        [ -z "${KV_CPU:-}" ] || echo "$KV_CPU" >"$output/instruction-set"
        continue 2
      fi
      # What this machine or the registry lacks leads on to the next variant, what is wrong with the code does not.
      if [ -z "$variant" ] || grep -qE 'error (CS|CA|IL|IDE|RS)[0-9]+' "$log"; then break; fi
      echo "$project: $(grep -m 1 -oE 'error [^[]*' "$log"); it is built to run on the runtime." >&2
    done
    cat "$log" >&2; rm -f "$log"
    echo "Building $project failed." >&2
    exit 1
  done
  rm -f "$log"
}

# for_other_cpu PROGRAM: true when it was published with another value of KV_CPU. Unset, that variable means the portable
# baseline; KV_CPU=native uses every instruction of this machine.
for_other_cpu() { [ "$(cat "$(dirname "$1")/instruction-set" 2>/dev/null)" != "${KV_CPU:-}" ]; }

build_product() {
  [ "${KV_PROGRAMS:-}" != solution ] || return 0
  if stale "$server" "$root/src" || stale "$kvctl" "$root/src" || for_other_cpu "$server" || for_other_cpu "$kvctl"; then
    echo "Building the server and kvctl. The first build downloads packages and takes several minutes." >&2
    publish src/KvStore.Server src/KvStore.Cli
    touch "$server" "$kvctl"
  fi
}

jepsen_dll=$root/jepsen/KvStore.Jepsen/bin/$configuration/net10.0/KvStore.Jepsen.dll

build_jepsen() {
  build_product
  if stale "$jepsen_dll" "$root/src" "$root/jepsen/KvStore.Jepsen" "$root/jepsen/KvStore.Linearizability"; then build jepsen/KvStore.Jepsen; touch "$jepsen_dll"; fi
}

simulation_dll=$root/tests/KvStore.Simulation/bin/$configuration/net10.0/KvStore.Simulation.dll
planted=$root/artifacts/planted
planted_simulation=$planted/tests/KvStore.Simulation/bin/Release/net10.0/KvStore.Simulation.dll

# build_planted OUTPUT PROJECT: from a copy of the sources that has the planted bugs.
build_planted() {
  local tool=$root/tests/KvStore.Planting/bin/Release/net10.0/KvStore.Planting.dll
  stale "$1" "$root/src" "$root/jepsen/KvStore.Linearizability" "$root/tests/KvStore.Simulation" "$root/tests/KvStore.Planting" || return 0
  echo "Building $2 with planted bugs …" >&2
  build tests/KvStore.Planting
  dotnet "$tool" "$root" "$planted" || exit 1
  (root=$planted; build "$2") || exit 1
  touch "$1"
}

# planted_server: nodes are started from the build with planted bugs.
planted_server() {
  export KVSTORE_SERVER=$planted/src/KvStore.Server/bin/Release/net10.0/KvStore.Server.dll
  build_planted "$KVSTORE_SERVER" src/KvStore.Server
}

# run_jepsen ARGUMENT...: as root in a mount namespace of its own, so that no mount outlives the run; and in a network namespace of its own when packets are to be dropped.
run_jepsen() {
  export KVSTORE_KVCTL=$kvctl KVSTORE_JEPSEN_RESULTS=${KVSTORE_JEPSEN_RESULTS:-$root/jepsen/results}
  if [ "$(id -u)" -eq 0 ] && command -v unshare >/dev/null && unshare --mount --propagation private true 2>/dev/null; then
    case " $1 $* " in *packets*|" soak "*)
      PATH=$PATH:/usr/sbin:/sbin
      # shellcheck disable=SC2016
      if command -v ip >/dev/null && unshare --net true 2>/dev/null; then exec unshare --mount --net --propagation private sh -c 'ip link set lo up; exec "$@"' sh dotnet "$jepsen_dll" "$@"; fi;;
    esac
    exec unshare --mount --propagation private dotnet "$jepsen_dll" "$@"
  fi
  exec dotnet "$jepsen_dll" "$@"
}

# claim_cluster: a directory and ports for a script's own cluster of three nodes. Sets directory, base_port for `kvctl local up --base-port`, which no other script that runs now has, and
# KVCTL_ENDPOINTS. Below the ports of outgoing connections, above those of jepsen's runs.
claim_cluster() {
  for base_port in $(seq 31600 10 31690); do
    exec {claim}>"${TMPDIR:-/tmp}/kvstore-ports-$base_port"
    if flock -n "$claim"; then
      directory=$(mktemp -d)
      export KVCTL_ENDPOINTS=http://127.0.0.1:$base_port,$((base_port + 1)),$((base_port + 2))
      return
    fi
    exec {claim}>&-
  done
  echo "Ten runs hold the ports from 31600 on already." >&2
  exit 1
}
