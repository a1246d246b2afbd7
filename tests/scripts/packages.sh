#!/usr/bin/env bash
# Uses the packages as an application would, in new projects outside the checkout and with warnings as errors. The
# programs are those of docs/start: a client, and a node embedded in a host. The cases are:
#   - packages installed beside other gRPC packages
#   - project references to a checkout inside another repository, with and without central package versions
#   - trimmed and native builds
#   - a client that is newer than the node, and a client on .NET 8
#   - KvStore.Testing, and kvctl as a .NET tool
set -euo pipefail
. "$(dirname "$0")/../../tools/lib.sh"
build_product
claim_cluster
version=0.0.2-test.$$ released=0.0.1-test.$$ newer=99.0.0-test.$$
packages=$(dotnet nuget locals global-packages --list | sed 's/^[^:]*: //')
pids=()
cleanup() {
  local pid
  for pid in "${pids[@]}"; do kill "$pid" 2>/dev/null && wait "$pid" || true; done
  "$kvctl" local down --wipe --directory "$directory/cluster" >/dev/null 2>&1 || true
  rm -rf "$directory" "$packages"/{kvstore.client,kvstore.server,kvstore.backup,kvstore.collections,kvstore.testing,kvctl}/{"$version","$released","$newer"}
}
trap cleanup EXIT
cd "$directory"

# quietly COMMAND...: prints the command's output only if it fails.
quietly() { "$@" >"$directory/log" 2>&1 || { echo "failed: $*"; cat "$directory/log"; exit 1; }; }

# snippet PAGE: prints the page's first C# block.
snippet() { sed -n '/^```csharp$/,/^```$/p; /^```$/q' "$root/docs/start/$1.md" | grep -v '^```'; }
client_program() { snippet client | sed 's|"http://127.0.0.1:7101"|args[0]|'; }
# Prints a program that runs a node if it is given settings, and the client otherwise.
service_program() {
  { snippet client; snippet embedded-node; } | grep '^using '
  echo 'if (args.Length > 1) {'; snippet embedded-node | grep -v '^using '
  echo '} else {'; client_program | grep -v '^using '
  echo '}'
}

# project DIRECTORY REFERENCE...: creates a project. Each reference is an XML element.
project() {
  local at=$1; shift
  mkdir -p "$at"
  cat >"$at/app.csproj" <<END
<Project Sdk="Microsoft.NET.Sdk">
  <PropertyGroup>
    <OutputType>Exe</OutputType>
    <TargetFramework>net10.0</TargetFramework>
    <ImplicitUsings>enable</ImplicitUsings>
    <Nullable>enable</Nullable>
    <TreatWarningsAsErrors>true</TreatWarningsAsErrors>
  </PropertyGroup>
  <ItemGroup>
    $*
  </ItemGroup>
</Project>
END
}

# tour NAME ENDPOINTS COMMAND...: runs the manual's client, which prints the existing keys and then each change until it
# is stopped.
tour() {
  local name=$1 endpoints=$2 pid; shift 2
  "$kvctl" put user/1 ada --endpoints "$endpoints" --timeout 60s >/dev/null
  : >"$directory/out"
  "$@" "$endpoints" >"$directory/out" 2>&1 & pid=$!; pids+=($pid)
  until grep -q 'changes at revision' "$directory/out"; do
    kill -0 $pid 2>/dev/null || { echo "$name: ended by itself"; cat "$directory/out"; exit 1; }
    "$kvctl" put user/1 ada --endpoints "$endpoints" >/dev/null
  done
  grep -qx 'user/1 = ada' "$directory/out" || { echo "$name: no user was found"; cat "$directory/out"; exit 1; }
  kill $pid; wait $pid || true
  echo "= $name"
}

# with_node NAME COMMAND...: runs the same program twice, as an embedded node and as that node's client.
with_node() {
  local name=$1 port=$((base_port + 5)) node; shift
  "$@" --KvStore:DataDirectory="$directory/data" --KvStore:ClientAddress=127.0.0.1:$port --KvStore:PeerAddress=127.0.0.1:$((port + 100)) --KvStore:HttpAddress=127.0.0.1:$((port + 200)) \
    --KvStore:RecordMemoryMebibytes=64 >"$directory/node" 2>&1 & node=$!; pids+=($node)
  until "$kvctl" get user/1 --endpoints "http://127.0.0.1:$port" >"$directory/out" 2>&1 || [ $? -eq 3 ]; do
    kill -0 $node 2>/dev/null || { echo "$name: the node ended"; cat "$directory/node"; exit 1; }
  done
  tour "$name, an embedded node" "http://127.0.0.1:$port" "$@"
  curl --silent --show-error --noproxy '*' "http://127.0.0.1:$port/v1/keyspaces/default/keys?prefix=user/" >"$directory/out"
  grep -q '"value":"ada"' "$directory/out" || { echo "$name: the HTTP API lists no user"; cat "$directory/out" "$directory/node"; exit 1; }
  kill $node; wait $node || { echo "$name: the node ended with $?"; cat "$directory/node"; exit 1; }
  rm -rf "$directory/data"
}

quietly "$root/tools/pack" "$directory/feed" -p:PackageVersion=$version -p:ContinuousIntegrationBuild=false
tar tzf "$directory"/feed/kvstore-[0-9]*.tgz kvstore/Chart.yaml >/dev/null
cat >nuget.config <<END
<configuration><packageSources><add key="kvstore-test" value="$directory/feed" /></packageSources></configuration>
END
quietly "$kvctl" local up --directory "$directory/cluster" --base-port "$base_port"

package() { echo "<PackageReference Include=\"$1\" Version=\"$2\" />"; }
# service CLIENT_VERSION
service() {
  project service "$(package KvStore.Client "$1")" "$(package KvStore.Server $version)" "$(package Grpc.AspNetCore 2.85.0)" "$(package Google.Protobuf 3.36.2)"
  service_program >service/Program.cs
  quietly dotnet build service -c Release -o service/out
}
service $version
with_node "packages" service/out/app
tour "packages, three nodes" "$KVCTL_ENDPOINTS" service/out/app

project small "$(package KvStore.Client $version)" "$(package KvStore.Collections $version)"
features=$root/tests/scripts/packages/Features.cs
client_program | sed '/^await using var client/a await Features.CheckAsync(client); await CollectionFeatures.CheckAsync(client);' >small/Program.cs
cp "$features" "$root/tests/scripts/packages/CollectionFeatures.cs" small/
# The native compiler also trims the program, and reports the same warnings as trimming alone.
if linker=$(command -v clang || command -v gcc); then
  quietly dotnet publish small -c Release --use-current-runtime -p:PublishAot=true -p:CppCompilerAndLinker="$linker" -o small/native
  tour "packages, native" "$KVCTL_ENDPOINTS" small/native/app
else
  echo "skipped native: neither clang nor gcc is installed"
fi

# The program carries the .NET 8 runtime, so it cannot roll forward. The framework also selects C# 12.
project net8 "$(package KvStore.Client $version)"
sed -i 's/net10.0/net8.0/' net8/app.csproj
cp "$features" net8/
cat >net8/Program.cs <<'END'
await using var client = await KvStore.Client.KvClient.ConnectAsync($"{args[0]};Timeout=1m;ConnectTimeout=1m");
await Features.CheckAsync(client);
Console.WriteLine(Environment.Version.Major);
END
quietly dotnet publish net8 -c Release --use-current-runtime --self-contained -p:DisableTransitiveFrameworkReferenceDownloads=true -o net8/out
runtime=$(net8/out/app "$KVCTL_ENDPOINTS")
[ "$runtime" = 8 ] || { echo "the program for .NET 8 ran on .NET $runtime"; exit 1; }
echo "= packages, .NET 8"

project testing "$(package KvStore.Testing $version)"
cp "$features" testing/
cat >testing/Program.cs <<'END'
await using var cluster = await KvStore.Testing.KvTestCluster.StartAsync();
await Features.CheckAsync(cluster.Client);
END
quietly dotnet build testing -c Release -o testing/out
quietly testing/out/app
echo "= packages, KvStore.Testing"

# The checkout is inside another repository, whose build settings must not apply to it.
mkdir -p other/kvstore
tar c -C "$root" --exclude=./.git --exclude=bin --exclude=obj --exclude=./artifacts --exclude=./.kvstore --exclude='./.bench.*' --exclude=./jepsen/results . | tar x -C other/kvstore
cat >other/Directory.Build.targets <<END
<Project>
  <Target Name="Leaked" />
</Project>
END
cat >other/Directory.Packages.props <<END
<Project>
  <PropertyGroup><ManagePackageVersionsCentrally>true</ManagePackageVersionsCentrally></PropertyGroup>
  <ItemGroup><PackageVersion Include="Grpc.AspNetCore" Version="2.85.0" /></ItemGroup>
</Project>
END
# references CHECKOUT
references() { for name in Client Server; do echo "<ProjectReference Include=\"$1/src/KvStore.$name/KvStore.$name.csproj\" />"; done; }
# The copy is only restored, and the programs use the checkout's own build, which saves compiling the server again.
project other/copied "$(references "$directory/other/kvstore")" '<PackageReference Include="Grpc.AspNetCore" />'
quietly dotnet restore other/copied
quietly dotnet msbuild other/kvstore/src/KvStore.Server -targets
! grep -qx Leaked "$directory/log" || { echo "the outer repository's rules reach into the checkout"; exit 1; }
project other/central "$(references "$root")" '<PackageReference Include="Grpc.AspNetCore" />'
project plain "$(references "$root")" '<PackageReference Include="Grpc.AspNetCore" Version="2.85.0" />'
for app in other/central plain; do
  service_program >$app/Program.cs
  quietly locking_checkout dotnet build $app -c Release -p:BuildProjectReferences=false
done
with_node "project references" other/central/bin/Release/net10.0/app
tour "project references, three nodes" "$KVCTL_ENDPOINTS" plain/bin/Release/net10.0/app

# The server has its own copies of the SDK and of KvStore.Protocol, so the two packages can have any versions.
! grep -q 'id="KvStore.Client"' "$packages/kvstore.server/$version/kvstore.server.nuspec" || { echo "the server package depends on the client package"; exit 1; }
quietly dotnet pack other/kvstore/src/KvStore.Client -c Release -p:Version=$newer -o feed
service $newer
with_node "a newer client" service/out/app

# The HTTP API of the released server 0.5.0 runs on the application's SDK, so all of its routes are checked with this one.
if has_commit 0.5.0; then
  build_release 0.5.0
  quietly dotnet pack "$release_root/src/KvStore.Server" -c Release --no-build -p:BuildProjectReferences=false -p:PackageVersion=$released -o feed
  project released "$(package KvStore.Client $version)" "$(package KvStore.Server $released)"
  echo 'return (int)typeof(KvStore.Server.KvStoreServer).Assembly.EntryPoint!.Invoke(null, [args])!;' >released/Program.cs
  quietly dotnet build released -c Release -o released/out
  cmp released/out/KvStore.Client.dll "$packages/kvstore.client/$version/lib/net10.0/KvStore.Client.dll"
  KVCTL=$release_kvctl KVSTORE_SERVER=$directory/released/out/app KVCOMPAT_PORT=$((base_port + 5)) quietly bash "$root/tests/releases/0.5.0/programs/http.sh"
  echo "= the server package 0.5.0 with this client"
else
  echo "skipped the server package 0.5.0: this clone lacks that commit"
fi

quietly dotnet tool install kvctl --version $version --tool-path tool
[ "$(tool/kvctl get user/1)" = ada ]
for file in LICENSE THIRD-PARTY-NOTICES.md dotnet/{LICENSE,ThirdPartyNotices}.txt; do
  [ -s "tool/.store/kvctl/$version/kvctl/$version/$file" ] || { echo "the package of kvctl lacks $file"; exit 1; }
done
echo "= kvctl as a tool"
