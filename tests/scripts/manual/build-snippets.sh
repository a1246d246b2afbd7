#!/usr/bin/env bash
# Compiles all C# snippets of the manual, unchanged, into one program. The program runs the snippets against
# 127.0.0.1:7101. Of the snippets that never terminate, it runs only the guide's watches and workers.
# usage: build-snippets.sh DIRECTORY [MANUAL]    The solution must have been built. MANUAL replaces the checkout's pages.
# A snippet sees only the implicit namespaces of its project template, and the using directives that its page has shown so far.
set -euo pipefail
. "$(dirname "$0")/../../../tools/lib.sh"
. "$root/tests/scripts/support/building.sh"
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
    <ProjectReference Include="$root/src/KvStore.Collections/KvStore.Collections.csproj" />
    <ProjectReference Include="$root/src/KvStore.Server/KvStore.Server.csproj" />
    <ProjectReference Include="$root/src/KvStore.Testing/KvStore.Testing.csproj" />
    <PackageReference Include="Microsoft.AspNetCore.Mvc.Testing" Version="10.0.0" />
    <PackageReference Include="OpenTelemetry.Extensions.Hosting" Version="1.22.0" />
    <PackageReference Include="OpenTelemetry.Exporter.Console" Version="1.21.0" />
  </ItemGroup>
</Project>
END

# These are the variables that the pages assume to exist. This file must not import a namespace into the snippets.
cat >Context.cs <<'END'
global using static Context;
using KvStore.Client;
using Microsoft.Extensions.Hosting;

internal static class Context
{
    public static readonly KvClient client = new("http://127.0.0.1:7101");
    public static HostApplicationBuilder builder = Host.CreateApplicationBuilder();
    public static Task SaveAsync(string token) => Task.FromResult(token);

    // The JIT compiler needs 0.4 s of CPU time for a first TLS connection, which beside other tests can outlast the
    // default ConnectTimeout. This connection uses a certificate, so the example still waits for the password hash.
    public static async Task WarmUpAsync() => await (await KvClient.ConnectAsync("127.0.0.1:7101", new KvClientOptions
    {
        AuthorityFile = ".kvstore/certs/ca.crt", CertificateFile = ".kvstore/certs/client-kvctl.crt",
        KeyFile = ".kvstore/certs/client-kvctl.key", ConnectTimeout = TimeSpan.FromMinutes(1),
    })).DisposeAsync();

    // Runs a snippet that watches user/ forever. It writes a key until the snippet has printed two of the changes.
    public static async Task WatchUsersAsync(Func<Task> snippet)
    {
        using var hang = new CancellationTokenSource(TimeSpan.FromMinutes(3));
        var console = Console.Out;
        Console.SetOut(new EndsAtSecondChange());

        var watching = snippet();
        while (!watching.IsCompleted) await client.PutAsync("user/1", "watched", cancellationToken: hang.Token);

        Console.SetOut(console);
        if (watching.Exception?.InnerException is not EndOfStreamException)
            throw new InvalidOperationException("The watch ended before it printed two changes.", watching.Exception);
    }

    // Runs the workers that the snippets have added to the builder, until one of them writes the key.
    public static async Task RunWorkersAsync(string key)
    {
        using var hang = new CancellationTokenSource(TimeSpan.FromMinutes(3));
        var before = await client.SnapshotAsync(key);
        using var host = builder.Build();
        await host.StartAsync();

        var options = new KvWatchOptions { ResumeFrom = before.ResumeToken };
        await client.WatchAsync(key, options).FirstAsync(batch => batch.Events.Count > 0, hang.Token);

        await host.StopAsync();
        ReplaceBuilder();
    }

    public static void ReplaceBuilder() => builder = Host.CreateApplicationBuilder();

    private sealed class EndsAtSecondChange : StringWriter
    {
        private int _changes;

        public override void WriteLine(string? line)
        {
            if (line?.EndsWith("user/1 = watched") == true && ++_changes == 2) throw new EndOfStreamException();
        }
    }
}
END
cd "${2:-$root}"
count=0 calls="" as_user="" workers="" directive='^using [A-Z][A-Za-z.]*;$'
for page in README.md $(find docs -name '*.md' | sort) src/*/README.md; do
  # integrations.sh compiles and runs these.
  case $page in docs/integrations/*|src/KvStore.Aspire.*|src/KvStore.Caching/*|src/KvStore.DataProtection/*|src/KvStore.Orleans/*|src/KvStore.RateLimiting/*|src/KvStore.ServiceDiscovery/*) continue ;; esac
  # Each page has its own namespace, so that it cannot use the types of another page.
  namespace=Page_${page//[^A-Za-z0-9]/_} shown=""
  while IFS= read -r -d '' snippet; do
    count=$((count + 1))
    shown+=$(grep "$directive" <<<"$snippet" || true)$'\n'
    code=$(grep -v "$directive" <<<"$snippet")
    { echo "$shown"
      # A snippet that uses `builder` without declaring it assumes the worker or web template, which imports these
      # namespaces.
      [[ $code != *builder.* || $code == *"var builder"* ]] || printf 'using Microsoft.Extensions.%s;\n' Configuration DependencyInjection Hosting Logging
    } | sort -u >"$1/$namespace.$count.cs"
    echo "namespace $namespace;" >>"$1/$namespace.$count.cs"
    # A snippet that declares a public type is not wrapped in a method, so that the page's other snippets can use the type.
    if grep -q '^public ' <<<"$code"; then echo "$code" >>"$1/$namespace.$count.cs"; continue; fi
    # Only braces may follow the snippet, because a statement would become the body of an unfinished loop or condition.
    printf '%s\n' "internal static class Snippet$count { public static async Task RunAsync(string[] args) {" \
      "await Task.CompletedTask;" "$code" "} }" >>"$1/$namespace.$count.cs"
    call="await $namespace.Snippet$count.RunAsync(args);"$'\n'
    case $page:$code in
      docs/guide/recipes.md:*) ;; # RecipePageTests runs these.
      docs/start/client.md:*WatchAsync*) first=$call ;;
      docs/guide/watches.md:*'"user/"'*'.Events) Console.WriteLine('*' = {'*)
        calls+="await WatchUsersAsync(() => $namespace.Snippet$count.RunAsync(args));"$'\n' ;;
      docs/guide/background-work.md:*) workers+=$call ;;
      *WatchAsync*|*"Run()"*|*WaitForShutdownAsync*) ;;
      *Password*) as_user+=$call ;;
      *) calls+=$call ;;
    esac
  done < <(sed -n '/^```csharp$/,/^```$/p' "$page" | sed '/^```csharp$/d; s/^```$/\x00/')
done
[ $count -ge 8 ] || { echo "only $count pieces of C# were found"; exit 1; }
calls+="ReplaceBuilder(); $workers await RunWorkersAsync(\"mails/sent\");"
# The first snippet of docs/start/client.md and the snippets that sign in run only when an argument selects them,
# because they need the cluster state that their pages prepare.
{ echo "if (args is [\"first-program\"]) { $first return; }"; echo "if (args is [\"as-user\"]) { await WarmUpAsync(); $as_user return; }"; echo "$calls"; echo "Console.WriteLine(\"$count pieces of C#\");"; } >"$1/Program.cs"
cd "$1"
build_together snippets.csproj >log 2>&1 || { grep -E 'error' log | sort -u; exit 1; }
