#!/usr/bin/env bash
# Uses the packages as an application would, in new projects outside the checkout and with warnings as errors. The
# programs are the two examples in docs/start: a client, and a node embedded in a host. The cases are:
#   - packages installed beside other gRPC packages and the newest Protobuf
#   - packages installed beside the minimum version of each dependency (packages/MinimumVersions.cs)
#   - project references to a checkout inside another repository, with and without central package versions
#   - a trimmed client, a client on .NET 8, and kvctl as a .NET tool
#   - a native client, the trimming analyzer, and a client package that is newer than the server package
# integrations.sh uses KvStore.Testing and the other packages.
set -euo pipefail
. "$(dirname "$0")/../../tools/lib.sh"
. "$root/tests/scripts/support/assertions.sh"
. "$root/tests/scripts/support/building.sh"
build_product
claim_cluster
newer=99.0.0-test.$$
pids=()
cleanup() {
  local pid
  for pid in "${pids[@]}"; do kill "$pid" 2>/dev/null && wait "$pid" || true; done
  "$kvctl" local down --wipe --directory "$directory/cluster" >/dev/null 2>&1 || true
  forget_packages "$newer"
  rm -rf "$directory"
}
trap cleanup EXIT
cd "$directory"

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
  "$@" "$endpoints;Timeout=1m;ConnectTimeout=1m" >"$directory/out" 2>&1 & pid=$!; pids+=("$pid")
  until grep -q 'changes at revision' "$directory/out"; do
    kill -0 $pid 2>/dev/null || { cat "$directory/out"; fail "$name: ended by itself"; }
    "$kvctl" put user/1 ada --endpoints "$endpoints" >/dev/null
    sleep 0.2
  done
  grep -qx 'user/1 = ada' "$directory/out" || { cat "$directory/out"; fail "$name: no user was found"; }
  kill $pid; wait $pid || true
  echo "= $name"
}

# with_node NAME COMMAND...: runs the same program twice, as an embedded node and as that node's client.
with_node() {
  local name=$1 port=$((base_port + 5)) node; shift
  "$@" --KvStore:DataDirectory="$directory/data" --KvStore:ClientAddress=127.0.0.1:$port --KvStore:PeerAddress=127.0.0.1:$((port + 100)) --KvStore:HttpAddress=127.0.0.1:$((port + 200)) \
    --KvStore:RecordMemoryMebibytes=64 >"$directory/node" 2>&1 & node=$!; pids+=("$node")
  until "$kvctl" get user/1 --endpoints "http://127.0.0.1:$port" >"$directory/out" 2>&1 || [ $? -eq 3 ]; do
    kill -0 $node 2>/dev/null || { cat "$directory/node"; fail "$name: the node ended"; }
    sleep 0.2
  done
  tour "$name, an embedded node" "http://127.0.0.1:$port" "$@"
  curl --silent --show-error --noproxy '*' "http://127.0.0.1:$port/v1/keyspaces/default/keys?prefix=user/" >"$directory/out"
  grep -q '"value":"ada"' "$directory/out" || { cat "$directory/out" "$directory/node"; fail "$name: the HTTP API lists no user"; }
  kill $node; wait $node || { echo "$name: the node ended with $?"; cat "$directory/node"; exit 1; }
  rm -rf "$directory/data"
}

pack_once "$directory"
version=$test_version packages=$(installed_packages) output=bin/$configuration/net10.0
tar tzf "$feed"/kvstore-[0-9]*.tgz kvstore/Chart.yaml >/dev/null
mkdir versions
cat >nuget.config <<END
<configuration>
  <packageSources><add key="kvstore-test" value="$feed" /><add key="kvstore-versions" value="$directory/versions" /></packageSources>
</configuration>
END

package() { echo "<PackageReference Include=\"$1\" Version=\"$2\" />"; }
protobuf=$(newest_version Google.Protobuf)
# service DIRECTORY [REFERENCE]: creates a project that uses the server package, and the SDK that it brings along, beside
# other gRPC packages.
service() {
  project "$1" "${2:-}" "$(package KvStore.Server "$version")" "$(package Grpc.AspNetCore 2.85.0)" "$(package Google.Protobuf "$protobuf")"
  service_program >"$1/Program.cs"
}
service service

project small "$(package KvStore.Client "$version")" "$(package KvStore.Collections "$version")"
features=$root/tests/scripts/packages/Features.cs
client_program | sed '/^await using var client/a await Features.CheckAsync(client); await CollectionFeatures.CheckAsync(client);' >small/Program.cs
cp "$features" "$root/tests/scripts/packages/CollectionFeatures.cs" small/

# Three integrations are left to integrations.sh, because their frameworks can need later Microsoft.Extensions packages.
pins=$(sed -n '/Label="Minimum"/,/<\/ItemGroup>/s/<PackageVersion /<PackageReference /p' "$root/Directory.Packages.props" |
  grep -v -e Aspire.Hosting -e Orleans -e ServiceDiscovery)
project minimums "$pins" "$(for name in Aspire.Client Backup Caching Collections DataProtection RateLimiting Testing; do
  package "KvStore.$name" "$version"
done)"
cp "$root"/tests/scripts/packages/{MinimumVersions,FakeServices}.cs minimums/

# Build a self-contained .NET 8 program, so that it cannot roll forward to a newer runtime. Targeting net8.0 also
# selects C# 12.
project net8 "$(package KvStore.Client "$version")"
sed -i 's|<TargetFramework>.*|<TargetFramework>net8.0</TargetFramework>\
    <SelfContained>true</SelfContained>\
    <RuntimeIdentifier>$(NETCoreSdkPortableRuntimeIdentifier)</RuntimeIdentifier>\
    <AppendRuntimeIdentifierToOutputPath>false</AppendRuntimeIdentifierToOutputPath>\
    <DisableTransitiveFrameworkReferenceDownloads>true</DisableTransitiveFrameworkReferenceDownloads>|' net8/app.csproj
cp "$features" net8/
cat >net8/Program.cs <<'END'
await using var client = await KvStore.Client.KvClient.ConnectAsync($"{args[0]};Timeout=1m;ConnectTimeout=1m");
await Features.CheckAsync(client);
Console.WriteLine(Environment.Version.Major);
END

# Copy the checkout into another repository, to check that the outer repository's build settings do not apply to it.
mkdir -p other/kvstore
(cd "$root" && tar c --exclude=bin --exclude=obj .editorconfig BannedSymbols.txt Directory.* global.json docs/icon.png src) | tar x -C other/kvstore
cat >other/Directory.Build.targets <<'END'
<Project InitialTargets="Leaked">
  <Target Name="Leaked">
    <Error Condition="'$(MSBuildProjectName)' != 'app'" Text="The outer repository's rules reach into the checkout." />
  </Target>
</Project>
END
cat >other/Directory.Packages.props <<END
<Project>
  <PropertyGroup><ManagePackageVersionsCentrally>true</ManagePackageVersionsCentrally></PropertyGroup>
  <ItemGroup><PackageVersion Include="Grpc.AspNetCore" Version="2.85.0" /></ItemGroup>
</Project>
END
# references CHECKOUT: prints the project references to the client and the server of that checkout.
references() { for name in Client Server; do echo "<ProjectReference Include=\"$1/src/KvStore.$name/KvStore.$name.csproj\" />"; done; }
# The project that references the copied checkout is restored but not built. The two projects that are built reference
# the real checkout, whose server is already compiled.
project other/copied "$(references "$directory/other/kvstore")" '<PackageReference Include="Grpc.AspNetCore" />'
quietly dotnet restore other/copied -m:1 -p:NuGetAudit=false
project other/central "$(references "$root")" '<PackageReference Include="Grpc.AspNetCore" />'
project plain "$(references "$root")" '<PackageReference Include="Grpc.AspNetCore" Version="2.85.0" />'
service_program | tee other/central/Program.cs >plain/Program.cs

quietly build_together 'service/*.csproj;minimums/*.csproj;net8/*.csproj;plain/*.csproj;other/central/*.csproj'
quietly dotnet publish small -c Release -m:1 --use-current-runtime -p:PublishTrimmed=true -p:NuGetAudit=false -o trimmed
quietly dotnet tool install kvctl --version "$version" --tool-path tool
for file in LICENSE THIRD-PARTY-NOTICES.md dotnet/{LICENSE,ThirdPartyNotices}.txt tools/net10.0/any/LibraryNotices.txt; do
  [ -s "tool/.store/kvctl/$version/kvctl/$version/$file" ] || fail "the package of kvctl lacks $file"
done
for manifest in kvctl server/KvStore.Server check/KvStore.Jepsen; do
  grep -qF "\"Google.Protobuf/$protobuf\"" "tool/.store/kvctl/$version/kvctl/$version/tools/net10.0/any/$manifest.deps.json" ||
    fail "in the package of kvctl, $manifest lacks the newest Protobuf"
done
for name in Client Protocol; do
  [ ! -e "$packages/kvstore.server/$version/lib/net10.0/KvStore.$name.dll" ] || fail "the server package has a copy of KvStore.$name"
done
grep -qF "id=\"KvStore.Client\" version=\"[$version]\"" "$packages/kvstore.server/$version/kvstore.server.nuspec" ||
  fail "the server package accepts other versions of the SDK"

# Without ASP.NET Core, kvctl runs and reports what its server needs.
mkdir -p bare/shared
cp -r "$DOTNET_ROOT"/{dotnet,host} bare
cp -r "$DOTNET_ROOT/shared/Microsoft.NETCore.App" bare/shared
if env -u KVSTORE_SERVER DOTNET_ROOT="$PWD/bare" PATH="$PWD/bare:$PATH" tool/kvctl local up --nodes 1 --directory cluster --base-port "$base_port" 2>out ||
  ! grep -q 'the server needs the ASP.NET Core 10 runtime' out; then
  cat out; fail "kvctl does not name the missing runtime"
fi
quietly "$kvctl" local down --wipe --directory cluster

with_node "packages" "service/$output/app"
AWS_EC2_METADATA_DISABLED=true quietly "minimums/$output/app" "$directory"
echo "= packages, with the minimum versions"

quietly env -u KVSTORE_SERVER tool/kvctl local up --nodes 1 --directory cluster --base-port "$base_port"
export KVCTL_ENDPOINTS=http://127.0.0.1:$base_port
tour "packages, trimmed" "$KVCTL_ENDPOINTS" trimmed/app
tour "project references" "$KVCTL_ENDPOINTS" "plain/$output/app"
runtime=$("net8/bin/$configuration/net8.0/app" "$KVCTL_ENDPOINTS")
[ "$runtime" = 8 ] || fail "the program for .NET 8 ran on .NET $runtime"
echo "= packages, .NET 8"
[ "$(tool/kvctl get user/1)" = ada ]
echo "= kvctl as a tool, with its own server"

with_node "project references" "other/central/$output/app"

if linker=$(command -v clang || command -v gcc); then
  quietly dotnet publish small -c Release --use-current-runtime -p:PublishAot=true -p:CppCompilerAndLinker="$linker" -o native
  tour "packages, native" "$KVCTL_ENDPOINTS" native/app
else
  echo "skipped native: neither clang nor gcc is installed"
fi

quietly dotnet pack other/kvstore/src/KvStore.Client -c Release -p:Version=$newer -o versions
service newer "$(package KvStore.Client $newer)"
quietly build_together newer/app.csproj
with_node "a newer client" "newer/$output/app"
quietly "$kvctl" local down --directory cluster

# The builds above check only the code that their programs use, but an application may use any part of these libraries.
for library in Client Collections; do
  touch "other/kvstore/src/KvStore.$library"/*.cs
  quietly dotnet build "other/kvstore/src/KvStore.$library" -c Release -f net10.0 --no-dependencies -warnaserror \
    -p:{RunAnalyzers,EnableTrimAnalyzer,EnableAotAnalyzer,EnableSingleFileAnalyzer}=true \
    -p:{EnableNETAnalyzers,EnforceCodeStyleInBuild,NuGetAudit}=false -p:Version=$newer
done
echo "= the trimming analyzer"
