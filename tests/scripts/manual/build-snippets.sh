#!/usr/bin/env bash
# usage: build-snippets.sh DIRECTORY    makes a program there of all pieces of C# in the manual, each as it stands; it runs those that end by themselves against 127.0.0.1:7101.
# RecipePageTests runs the pieces of recipes.md.
set -euo pipefail
root=$(cd "$(dirname "$0")/../../.." && pwd)
mkdir -p "$1"
cd "$1"
cat >snippets.csproj <<END
<Project Sdk="Microsoft.NET.Sdk">
  <PropertyGroup>
    <OutputType>Exe</OutputType>
    <TargetFramework>net10.0</TargetFramework>
    <ImplicitUsings>enable</ImplicitUsings>
    <Nullable>enable</Nullable>
  </PropertyGroup>
  <ItemGroup>
    <ProjectReference Include="$root/src/KvStore.Backup/KvStore.Backup.csproj" />
    <ProjectReference Include="$root/src/KvStore.Client/KvStore.Client.csproj" />
    <ProjectReference Include="$root/src/KvStore.Server/KvStore.Server.csproj" />
    <ProjectReference Include="$root/src/KvStore.Testing/KvStore.Testing.csproj" />
    <PackageReference Include="OpenTelemetry.Extensions.Hosting" Version="1.21.0" />
    <PackageReference Include="OpenTelemetry.Exporter.Console" Version="1.21.0" />
  </ItemGroup>
</Project>
END

# What the pages take for given.
cat >Context.cs <<'END'
global using KvStore.Backup;
global using KvStore.Client;
global using KvStore.Client.Recipes;
global using KvStore.Client.Transactions;
global using KvStore.Server;
global using KvStore.Testing;
global using Microsoft.Extensions.DependencyInjection;
global using Microsoft.Extensions.Hosting;
global using OpenTelemetry.Metrics;
global using OpenTelemetry.Trace;
global using System.Text.Json;
global using System.Text.Json.Serialization;
global using static Context;

internal static class Context
{
    public static readonly KvClient client = new("http://127.0.0.1:7101");
    public static readonly HostApplicationBuilder builder = Host.CreateApplicationBuilder();
    public static readonly string text = "all is well";
    public static Task SaveAsync(string token) => Task.FromResult(token);
}
END
cd "$root"
count=0 calls="" as_user=""
for page in README.md $(find docs -name '*.md' ! -name recipes.md | sort) src/*/README.md; do
  # integrations.sh compiles and runs these.
  case $page in docs/integrations/*|src/KvStore.Aspire.*|src/KvStore.Caching/*|src/KvStore.DataProtection/*|src/KvStore.Orleans/*|src/KvStore.RateLimiting/*|src/KvStore.ServiceDiscovery/*) continue ;; esac
  while IFS= read -r -d '' snippet; do
    count=$((count + 1))
    # A piece that declares a public type is compiled as a file of its own, so that other pieces can use the type.
    if grep -q '^public ' <<<"$snippet"; then echo "$snippet" >"$1/Snippet$count.cs"; continue; fi
    { echo "// $page"
      echo "internal static class Snippet$count { public static async Task RunAsync(string[] args) {"
      # There is one cluster here: it takes its own data.
      grep -v '^using [A-Z][A-Za-z.]*;$' <<<"$snippet"
      echo "; await Task.CompletedTask; } }"; } >"$1/Snippet$count.cs"
    case $snippet in *WatchAsync*|*"Run()"*) ;;
      *Password*) as_user+="await Snippet$count.RunAsync(args); " ;;
      *) calls+="await Snippet$count.RunAsync(args);"$'\n' ;; esac
  done < <(sed -n '/^```csharp$/,/^```$/p' "$page" | sed '/^```csharp$/d; s/^```$/\x00/')
done
[ $count -ge 8 ] || { echo "only $count pieces of C# were found"; exit 1; }
# Those of a user run by themselves, on the cluster that their page has made.
{ echo "if (args is [\"as-user\"]) { $as_user return; }"; echo "$calls"; echo "Console.WriteLine(\"$count pieces of C#\");"; } >"$1/Program.cs"
dotnet build "$1" -c Release -v q -nologo -clp:NoSummary -o "$1/out" >"$1/log" 2>&1 || { grep -E 'error' "$1/log" | sort -u; exit 1; }
