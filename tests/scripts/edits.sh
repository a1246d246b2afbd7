#!/usr/bin/env bash
# Sends generated edits through the three SDKs of earlier releases and of the checkout, and compares the results
# (tests/edits). It needs no server.
# usage: tests/scripts/edits.sh [python] [typescript] [dotnet]    default: all three
set -euo pipefail
. "$(dirname "$0")/../../tools/lib.sh"
. "$root/tests/scripts/support/building.sh"
export PATH=$root/artifacts/clients/bin:$PATH PYTHONDONTWRITEBYTECODE=1
if ! command -v npm >/dev/null || ! python3 -c 'import certifi, httptools' 2>/dev/null; then
  echo "skipped edits: Node.js or the Python tools are missing (tests/clients/install-tools.sh)"
  exit 0
fi

# Edits exist since release 0.7.0.
RELEASES=$(sed -n '/^0\.7\.0 /,$ s/ .*//p' "$root/tests/releases/commits")
export RELEASES
for release in $RELEASES; do
  has_commit "$release" || { echo "skipped edits: this clone lacks the commit of release $release"; exit 0; }
done

directory=$(mktemp -d)
trap 'rm -rf "$directory"' EXIT
cd "$directory"

compare() { python3 "$root/tests/edits/compare.py" "$@" || status=1; }

# copy_releases SOURCE TARGET: copies a folder of the checkout to TARGET/current, and that of each release beside it.
copy_releases() {
  local release
  mkdir "$2"
  cp -r "$root/$1" "$2/current"
  for release in $RELEASES; do
    check_out_release "$release"
    cp -r "$release_root/$1" "$2/$release"
  done
}

compare_python() {
  copy_releases clients/python/src python
  compare Python python3 "$root/tests/edits/driver.py"
}

compare_typescript() {
  local sdk=$root/clients/typescript
  # clients/pack installs the same packages under the same lock.
  (cd "$sdk" && flock . sh -c '[ node_modules/.package-lock.json -nt package-lock.json ] || npm ci --loglevel error')

  copy_releases clients/typescript/src typescript
  cp "$sdk/test/edit-driver.ts" typescript
  echo '{ "type": "module" }' >typescript/package.json
  "$sdk/node_modules/.bin/tsc" --noCheck --target es2022 --lib es5 --module nodenext \
    typescript/edit-driver.ts typescript/*/transaction.ts
  compare TypeScript node typescript/edit-driver.js
}

# The editing code of a release needs only public types of the SDK, so it compiles against the current library.
compare_dotnet() {
  local release library=$root/tests/KvStore.SdkPeer/bin/$configuration/net10.0/KvStore.Client.dll
  is_test_run || build tests/KvStore.SdkPeer

  mkdir dotnet
  cp "$root"/tests/edits/*.cs dotnet
  for release in $RELEASES; do
    check_out_release "$release"
    mkdir "dotnet/$release"
    find "$release_root/src/KvStore.Client" -regextype posix-extended \
      -regex '.*/(KvEditExtensions|Internal/(Edits|Values)/\w+)\.cs' -exec cp -t "dotnet/$release" {} +
    sed -i -E "s/^(namespace|using) KvStore\.Client(\.Internal\.\w+)?;/\1 KvStore.Client.Release${release//./}\2;/" \
      "dotnet/$release"/*.cs
  done

  cat >dotnet/edits.csproj <<END
<Project Sdk="Microsoft.NET.Sdk">
  <PropertyGroup>
    <OutputType>Exe</OutputType>
    <TargetFramework>net10.0</TargetFramework>
    <ImplicitUsings>enable</ImplicitUsings>
    <Nullable>enable</Nullable>
    <UseAppHost>false</UseAppHost>
  </PropertyGroup>
  <ItemGroup><Reference Include="$library" /></ItemGroup>
</Project>
END
  dotnet build dotnet -c "$configuration" -m:1 -v q -nologo -p:RunAnalyzers=false -p:NuGetAudit=false >build.log ||
    { cat build.log; exit 1; }
  compare .NET dotnet "dotnet/bin/$configuration/net10.0/edits.dll"
}

[ $# -gt 0 ] || set -- python typescript dotnet
status=0
for sdk in "$@"; do "compare_$sdk"; done
exit $status
