# Sourced by the scripts in tools/ and tests/scripts/. It locates the programs and builds those that are out of date.
# The parts that tools/up, tools/kvctl and tools/down use must run with bash 3.2 and the BSD utilities of macOS.
# shellcheck disable=SC2034 # The scripts that source this file use its variables.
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
# kvctl uses this name for itself in its messages, so that the commands it suggests can be pasted.
if [ "$PWD" = "$root" ]; then KVCTL_COMMAND=tools/kvctl; else KVCTL_COMMAND=$(printf %q "$root/tools/kvctl"); fi
export KVCTL_COMMAND
# A kvctl that is not compiled to native code needs DOTNET_ROOT to find the runtime.
# The dotnet on the PATH can be a wrapper script, so its location does not reveal the installation.
if [ -z "${DOTNET_ROOT:-}" ] && command -v dotnet >/dev/null; then
  DOTNET_ROOT=$(dotnet --list-runtimes | sed -n 's|^Microsoft.NETCore.App [^ ]* \[\(.*\).shared.Microsoft.NETCore.App\].*|\1|p' | tail -n 1)
  export DOTNET_ROOT
fi

# Options of kvctl bench that load each of the four ranges of a new cluster.
every_range=(--prefix bench/ --prefix job/ --prefix page/ --prefix visit/)

# The command that creates namespaces. Root needs no user namespace, and would lose access to other users' files in one.
unshare=(unshare)
[ "$(id -u)" -eq 0 ] || unshare+=(--map-root-user)

# skip_part TEXT: reports a part of a release that this machine cannot build. In CI and for a release, that is a failure.
skip_part() {
  echo "Skipped $1." >&2
  [ "${KVSTORE_REQUIRE_INTEROP:-}" != 1 ] || { echo "Nothing may be skipped, because KVSTORE_REQUIRE_INTEROP is set." >&2; exit 1; }
}

# Short-lived processes spend much of their CPU time on profiling, on spinning, on remapping the JIT compiler's pages, and
# on optimizing methods that are seldom called.
# The compiler server keeps the environment of the build that starts it, so call this before the first build.
tune_runtime_for_tests() {
  export DOTNET_TieredPGO=0 DOTNET_ThreadPool_UnfairSemaphoreSpinLimit=0 DOTNET_EnableWriteXorExecute=0 DOTNET_TC_CallCountThreshold=0x800
  # Some CI images turn the compiler server off. A new compiler process for each project doubles a build's CPU time.
  export UseSharedCompilation=true
}

# On a few busy cores, the compilers' parallel garbage collectors mostly wait for each other. These settings are only
# for builds, because a node would inherit them too.
tune_compilers() {
  [ "$(nproc)" -gt 4 ] || export DOTNET_gcServer=0 DOTNET_gcConcurrent=0 DOTNET_GCgen0size=0x10000000
}

need_sdk() {
  command -v dotnet >/dev/null || { echo "The .NET 10 SDK is missing: dotnet is not on the PATH (https://dotnet.microsoft.com/download)." >&2; exit 1; }
  dotnet --version >/dev/null 2>&1 || { echo "The .NET 10 SDK is missing; installed are: $(dotnet --list-sdks | cut -d' ' -f1 | paste -s -d ' ' -)" >&2; exit 1; }
}

# stale OUTPUT SOURCE_DIR...: true when a source is newer than the output.
stale() {
  local output=$1; shift
  [ -f "$output" ] || return 0
  [ -n "$(find "$@" "$root/Directory.Build.props" "$root/Directory.Packages.props" "$root/tools/kvprofile/kvstore.mibc" \( -name bin -o -name obj \) -prune -o -type f -newer "$output" -print -quit)" ]
}

# locking_checkout COMMAND...: runs a command that restores or builds projects of the checkout. Two such commands would
# overwrite each other's files. The compiler server outlives the command, so it must not inherit the lock.
locking_checkout() {
  mkdir -p "$root/artifacts"
  if command -v flock >/dev/null; then flock --close "$root/artifacts/checkout.lock" "$@"; else "$@"; fi
}

# compile ARGUMENT...: runs dotnet without analyzers and prints each finished project. The full output goes to $log.
compile() {
  local began=$SECONDS line runner=locking_checkout
  # Only `dotnet build` needs the checkout lock. `dotnet publish` keeps its intermediate files in artifacts/publishing.
  [ "$1" = build ] || runner="command"
  $runner dotnet "$@" -c $configuration -p:RunAnalyzers=false -v m -nologo -tl:off 2>&1 | tee "$log" | while IFS= read -r line; do
    case $line in
      *"Determining projects to restore"*) echo "  restoring packages" ;;
      *" -> "*.dll) echo "${line% -> *} ($((SECONDS - began)) s)" ;;
      *"Generating native code"*) echo "  generating native code, which takes a few minutes" ;;
      *"warning KV0001: "*) line=${line#*KV0001: }; echo "  Warning: ${line% \[*}" ;;
    esac
  done >&2
  return "${PIPESTATUS[0]}"
}

build_failed() { cat "$log" >&2; rm -f "$log"; echo "Building $1 failed." >&2; exit 1; }

# build PROJECT...: builds for the .NET runtime.
build() {
  need_sdk
  local log project
  log=$(mktemp)
  for project in "$@"; do compile build "$root/$project" || build_failed "$project"; done
  rm -f "$log"
}

# publish PROJECT...: compiles native programs into artifacts/. If the machine has no linker, or the package source has no
# native compiler, it reports that and publishes them for the .NET runtime. KV_CPU selects an instruction set other than
# the portable baseline, such as "native". KV_NATIVE_SYMBOLS=no saves the time for the debugger's symbols.
publish() {
  need_sdk
  local log project output linker variant native
  linker=$(command -v clang || command -v gcc || echo "")
  [ -n "$linker" ] || echo "Neither clang nor gcc is installed: $* will run on the .NET runtime." >&2
  [ "${KV_NATIVE:-yes}" = yes ] || linker=""
  native="--use-current-runtime -p:PublishAot=true -p:CppCompilerAndLinker=$linker${KV_CPU:+ -p:IlcInstructionSet=$KV_CPU}"
  [ "${KV_NATIVE_SYMBOLS:-yes}" = yes ] || native+=" -p:NativeDebugSymbols=false"
  log=$(mktemp)
  for project in "$@"; do
    output=$root/artifacts/$(basename "$project")
    for variant in ${linker:+"$native"} "--use-current-runtime --no-self-contained -p:PublishReadyToRun=true" ""; do
      rm -rf "$output" "$output.kind"
      # With shared intermediate folders, this and the ordinary build would recompile everything after each other.
      # shellcheck disable=SC2086
      if compile publish "$root/$project" $variant -p:AsProgram=true --artifacts-path "$root/artifacts/publishing" -o "$output"; then
        requested_kind >"$output.kind"
        continue 2
      fi
      # A missing tool leads to the next variant, but an error in the code does not.
      if [ -z "$variant" ] || grep -qE 'error (CS|CA|IL|IDE|RS|KV|NU19)[0-9]+' "$log"; then break; fi
      echo "$project: $(grep -m 1 -oE 'error [^[]*' "$log"); it will run on the .NET runtime." >&2
    done
    build_failed "$project"
  done
  rm -f "$log"
}

# publish_with_runtime RUNTIME DIRECTORY: publishes the server and kvctl for another platform, as single files that
# contain the .NET runtime.
publish_with_runtime() {
  local project
  for project in KvStore.Server KvStore.Cli; do
    locking_checkout dotnet publish "$root/src/$project" -c $configuration --runtime "$1" --self-contained -v q -nologo \
      -p:AsProgram=true -p:PublishSingleFile=true -p:PublishReadyToRun=false -p:RunAnalyzers=false -o "$2" || return
  done
}

requested_kind() { echo "native=${KV_NATIVE:-yes} cpu=${KV_CPU:-} linker=$(command -v clang || command -v gcc)"; }

# other_kind PROGRAM: true unless the program was published with the current KV_NATIVE, KV_CPU and linker.
other_kind() { [ "$(cat "$(dirname "$1").kind" 2>/dev/null)" != "$(requested_kind)" ]; }

outdated_product() {
  stale "$server" "$root/src" || stale "$kvctl" "$root/src" ||
    { [ "${KV_NATIVE:-no}" = yes ] && { other_kind "$server" || other_kind "$kvctl"; }; }
}

# build_product: brings the server and kvctl in artifacts/ up to date. With KV_NATIVE=yes they are native programs.
# Otherwise current programs of either kind are kept, and outdated ones are built for the .NET runtime.
build_product() {
  [ "${KV_PROGRAMS:-}" != solution ] && outdated_product || return 0
  mkdir -p "$root/artifacts"
  # Two commands of one pipeline must not build at once. The compiler server outlives the build, so it must not inherit the lock.
  (
    ! command -v flock >/dev/null || flock 9
    ! outdated_product || rebuild_product 9>&-
  ) 9>"$root/artifacts/build.lock" || exit 1
}

rebuild_product() {
  if [ "${KV_NATIVE:-no}" = yes ]; then
    echo "Compiling the server and kvctl to native programs. This takes several minutes." >&2
    publish src/KvStore.Server src/KvStore.Cli
  else
    echo "Building the server and kvctl." >&2
    build tools/Programs.proj
    # Running nodes have the old files mapped, so the files are replaced and never overwritten.
    local project name
    for project in KvStore.Server.Bundle KvStore.Cli; do
      name=${project%.Bundle}
      rm -rf "$root/artifacts/$name" "$root/artifacts/$name.kind"
      cp -R "$root/src/$project/bin/$configuration/net10.0" "$root/artifacts/$name" || exit 1
    done
  fi
  touch "$server" "$kvctl"
}

previous_release=$(awk 'END { print $1 }' "$root/tests/releases/commits")

# commit_of RELEASE: prints the commit of a version number. Any other Git revision is accepted too.
commit_of() {
  local revision
  revision=$(awk -v name="$1" '$1 == name { name = $2 } END { print name }' "$root/tests/releases/commits")
  git -C "$root" rev-parse --quiet --verify --short=8 "$revision^{commit}" 2>/dev/null
}

has_commit() { commit_of "$1" >/dev/null; }

# check_out_release RELEASE: extracts the sources of an earlier release once, and sets release_root.
check_out_release() {
  has_commit "$1" || { echo "This clone has no commit for $1. If it is shallow, run: git fetch --unshallow" >&2; exit 1; }
  release_root=$root/artifacts/releases/$(commit_of "$1")
  mkdir -p "$root/artifacts/releases"
  # Two test scripts can need the sources at once.
  (
    flock 9
    [ ! -d "$release_root" ] || exit 0
    mkdir -p "$release_root.partial"
    git -C "$root" archive "$(commit_of "$1")" | tar x -C "$release_root.partial" && mv "$release_root.partial" "$release_root"
  ) 9>"$release_root.sources.lock"
}

# build_release RELEASE: builds the programs of an earlier release once for the .NET runtime, and sets release_server and
# release_kvctl.
build_release() {
  check_out_release "$1"
  release_server=$release_root/src/KvStore.Server/bin/$configuration/net10.0/KvStore.Server
  release_kvctl=$release_root/src/KvStore.Cli/bin/$configuration/net10.0/kvctl
  # Two test scripts can need the release at once. The compiler server must not inherit the lock.
  (
    flock 9
    [ ! -f "$release_root/built" ] || exit 0
    echo "Building release $1 …" >&2
    cp "$root/tools/Programs.proj" "$release_root/tools/"
    # A vulnerability that was published after a release must not fail its build.
    root=$release_root NuGetAudit=false build tools/Programs.proj 9>&-
    touch "$release_root/built"
  ) 9>"$release_root.lock" || exit 1
}

jepsen_dll=$root/jepsen/KvStore.Jepsen/bin/$configuration/net10.0/KvStore.Jepsen.dll

build_jepsen() {
  build_product
  if stale "$jepsen_dll" "$root/src" "$root/tools/Shared" "$root/jepsen/KvStore.Jepsen" "$root/jepsen/KvStore.Linearizability" \
    "$root/tests/KvStore.Server.Tests/Pipeline/methods.txt"; then build jepsen/KvStore.Jepsen; touch "$jepsen_dll"; fi
}

simulation_dll=$root/tests/KvStore.Simulation/bin/$configuration/net10.0/KvStore.Simulation.dll
planted=$root/artifacts/planted
planted_simulation=$planted/tests/KvStore.Simulation/bin/Release/net10.0/KvStore.Simulation.dll
planted_server=$planted/src/KvStore.Server/bin/Release/net10.0/KvStore.Server.dll
metamorphic_dll=$root/tests/KvStore.Metamorphic/bin/$configuration/net10.0/KvStore.Metamorphic.dll
planted_metamorphic=$planted/tests/KvStore.Metamorphic/bin/Release/net10.0/KvStore.Metamorphic.dll

# build_planted OUTPUT PROJECT: builds the project from a copy of the sources that contains the planted bugs.
build_planted() {
  local tool=$root/tests/KvStore.Planting/bin/Release/net10.0/KvStore.Planting.dll
  stale "$1" "$root/src" "$root/tools/Shared" "$root"/jepsen/KvStore.{Linearizability,Jepsen/Workloads} \
    "$root"/tests/KvStore.{Simulation,Metamorphic,Planting} || return 0
  echo "Building $2 with planted bugs …" >&2
  ! stale "$tool" "$root/tests/KvStore.Planting" || build tests/KvStore.Planting
  dotnet "$tool" "$root" "$planted" || exit 1
  (root=$planted build "$2") || exit 1
  touch "$1"
}

kvtest_dll=$root/artifacts/kvtest/bin/kvtest/release/kvtest.dll

# build_kvtest: builds the scheduler of tools/test in a folder of its own, which the solution's build does not overwrite.
# It starts no compiler server, because the scheduler chooses that server's priority.
build_kvtest() {
  stale "$kvtest_dll" "$root/tools/kvtest" || return 0
  dotnet build "$root/tools/kvtest" -c $configuration -v q -nologo -p:RunAnalyzers=false --disable-build-servers \
    --artifacts-path "$root/artifacts/kvtest" && touch "$kvtest_dll"
}

# build_for_tests SOLUTION RUN_ANALYZERS: the first step of tools/test.
build_for_tests() {
  dotnet build "$1" -c $configuration -v q -nologo -p:RunAnalyzers="$2" || return
  # The solution includes these programs. Marking them as current keeps concurrent scripts from building them again.
  [ "$1" != KvStore.sln ] || touch -c "$jepsen_dll" "$simulation_dll" "$metamorphic_dll"
}

build_previous_release() { ! has_commit "$previous_release" || build_release "$previous_release"; }

# build_planted_programs: builds the programs with planted bugs for all scripts of tools/test.
build_planted_programs() {
  build_planted "$planted_metamorphic" tests/KvStore.Metamorphic || return
  # That project references the simulator and the server, so they have been built with it.
  touch "$planted_simulation" "$planted_server"
}

# search_seed: prints a new seed for a search, or KV_SEED, which repeats one. CI uses only fixed seeds.
search_seed() { echo "${KV_SEED:-$((RANDOM * 32768 + RANDOM))}"; }

# run_jepsen ARGUMENT...: runs the fault runner. As root, it gets its own mount namespace, so that no mount outlives the
# run, and its own network namespace if the run drops packets.
run_jepsen() {
  # Nodes on the .NET runtime need seconds to restart, so they get the time limits of a busy machine.
  [ ! -f "$server.dll" ] || export KV_BUSY_MACHINE=yes
  export KVSTORE_KVCTL=$kvctl KVSTORE_JEPSEN_RESULTS=${KVSTORE_JEPSEN_RESULTS:-$root/jepsen/results}
  if [ "$(id -u)" -eq 0 ] && command -v unshare >/dev/null && unshare --mount --propagation private true 2>/dev/null; then
    case " $1 $* " in *packets*|" soak "*|" suite "*)
      PATH=$PATH:/usr/sbin:/sbin
      if command -v ip >/dev/null && unshare --net true 2>/dev/null; then exec unshare --mount --net --propagation private sh -c 'ip link set lo up; exec "$@"' sh dotnet "$jepsen_dll" "$@"; fi;;
    esac
    exec unshare --mount --propagation private dotnet "$jepsen_dll" "$@"
  fi
  exec dotnet "$jepsen_dll" "$@"
}

# claim_cluster: reserves a directory and ports for a script's own three-node cluster. Sets directory, KVCTL_ENDPOINTS,
# and base_port for `kvctl local up --base-port`. No other running script has these ports, which are below the ephemeral
# ports and above those of the fault runner.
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
