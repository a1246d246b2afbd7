using System.Text.Json.Nodes;

namespace KvStore.Cli.Tests;

/// <summary>The command lines that a new user tries first either work or name the right command.</summary>
public sealed class FirstGuessTests(SingleNode node) : IClassFixture<SingleNode>
{
    [Theory]
    [InlineData("help", "--help")]
    [InlineData("help get", "get --help")]
    [InlineData("node help drain", "node drain --help")]
    [InlineData("--keyspace help help", "--help")]
    [InlineData("version", "--version")]
    [InlineData("scan --prefix same/", "scan same/")]
    [InlineData("export --prefix same/", "export same/")]
    public async Task A_guess_works(string guess, string usual)
    {
        await RunAsync("put same/1 a");
        await RunAsync("put other b");
        var run = await RunAsync(guess);
        Assert.Equal((0, (await RunAsync(usual)).Output), (run.ExitCode, run.Output));
        Assert.NotEmpty(run.Output);
    }

    [Theory]
    [InlineData("set a 1", "unknown command 'set', did you mean kvctl put?")]
    [InlineData("GET a", "did you mean kvctl get?")]
    [InlineData("member list", "did you mean kvctl node list?")]
    [InlineData("drain 2", "did you mean kvctl node drain?")]
    [InlineData("keyspace delete x", "did you mean kvctl keyspace drop?")]
    [InlineData("lease lsit", "did you mean kvctl lease list?")]
    [InlineData("frobnicate", "unknown command 'frobnicate'\nTry: kvctl --help")]
    [InlineData("get --prefix p", "use kvctl scan with --prefix")]
    [InlineData("get a z", "use kvctl scan with --prefix")]
    [InlineData("elect list", "use kvctl locks")]
    [InlineData("put k some help", "'help'")]
    [InlineData("scan --limit many", "'many'")]
    [InlineData("watch k --from-revision last", "'last'")]
    [InlineData("scan a --prefix b", "specify the prefix once")]
    public async Task A_usage_error_names_the_remedy(string guess, string expected)
    {
        var run = await RunAsync(guess);
        Assert.Equal(2, run.ExitCode);
        Assert.Contains(expected, run.Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Lock_list_still_waits_for_a_lock_and_names_the_command_that_lists()
    {
        await using var client = await node.ConnectAsync();
        await using var held =
            await client.Locks.AcquireAsync("list", new() { Value = "me", TimeToLive = TimeSpan.FromHours(1) });
        var run = await RunAsync("lock list --wait 1ms");
        Assert.Equal(6, run.ExitCode);
        Assert.Contains("To list locks and elections, use kvctl locks", run.Error, StringComparison.Ordinal);
        Assert.DoesNotContain("subcommand", (await RunAsync("lock list --wait 1ms -- true")).Error,
            StringComparison.Ordinal);
        var listed = JsonNode.Parse((await RunAsync("locks -o json")).Output)!.AsArray()
            .Single(each => (string?)each!["lock"] == "list")!;
        Assert.Equal(("me", held.FencingToken), ((string?)listed["value"], (ulong)listed["token"]!));
    }

    [Fact]
    public async Task A_view_lists_its_own_locks_across_pages()
    {
        await using var client = await node.ConnectAsync();
        var names = Enumerable.Range(100, 120).Select(number => $"{number}").ToList();
        var options = new Client.Locks.KvLockOptions { TimeToLive = TimeSpan.FromHours(1) };
        await Task.WhenAll(names.Select(name => $"view/{name}").Concat(["a", "z"])
            .Select(name => client.Locks.AcquireAsync(name, options)));
        Assert.Equal(names, await client.WithPrefix("view/").Locks.ListAsync().Select(each => each.Name).ToListAsync());
    }

    [Fact]
    public async Task Json_shows_a_ttl_or_a_lease_only_if_the_key_has_one()
    {
        var lease = (await RunAsync("lease grant 1h")).Output.Trim();
        var put = await RunAsync($"put json/leased 1 --lease {lease} -o json");
        var revision = (ulong)JsonNode.Parse(put.Output)!["revision"]!;
        await RunAsync("put json/timed 1 --ttl 1h");
        foreach (var (key, read) in (IEnumerable<(string, string)>)[("leased", "get"), ("timed", "get"),
            ("leased", $"watch --count 1 --from-revision {revision}")])
        {
            var json = JsonNode.Parse((await RunAsync($"{read} json/{key} -o json")).Output)!;
            var entry = (json is JsonArray list ? list[0]! : json).AsObject();
            Assert.Equal(key == "leased" ? lease : null, (string?)entry["lease"]);
            Assert.Equal((key == "leased", key == "timed"), (entry.ContainsKey("lease"), entry.ContainsKey("ttl_ms")));
            if (key == "timed") Assert.InRange((long)entry["ttl_ms"]!, 1, 3_600_000);
        }
    }

    private Task<CliRun> RunAsync(string line) => CliRun.OfAsync(line.Split(' '), node.Endpoint);
}
