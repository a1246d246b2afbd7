using System.Text.Json;
using KvStore.Client;

namespace KvStore.Cli.Tests;

public sealed class KeyTtlTests(SingleNode node) : IClassFixture<SingleNode>, IDisposable
{
    private readonly string _home = Directory.CreateTempSubdirectory("kvstore-ttl-").FullName;

    public void Dispose() => Directory.Delete(_home, recursive: true);

    [Fact]
    public async Task Writes_set_and_keep_a_ttl_and_the_ttl_command_changes_it()
    {
        Assert.Equal(3, (await RunAsync("ttl", "k")).ExitCode);
        Assert.Equal(3, (await RunAsync("ttl", "k", "1h")).ExitCode);
        await AssertHoursAfterAsync(1, "put", "k", "1", "--ttl", "1h");
        await AssertHoursAfterAsync(1, "incr", "k", "--keep-ttl", "--ttl", "9h");
        await AssertHoursAfterAsync(1, "incr", "k", "0");
        Assert.Equal(0, (await RunAsync("incr", "k", "0", "--clear-ttl")).ExitCode);
        Assert.Equal("none\n", (await RunAsync("ttl", "k")).Output);
        await AssertHoursAfterAsync(2, "cas", "k", "2", "3", "--ttl", "2h");
        await AssertHoursAfterAsync(3, "txn", "--then", "put k 4 --ttl 3h");
        await AssertHoursAfterAsync(3, "txn", "--then", "put k 5 --keep-ttl");
        await AssertHoursAfterAsync(4, "ttl", "k", "4h");
        Assert.Equal("5400s\n", (await RunAsync("ttl", "k", "90m")).Output);
        Assert.Equal(0, (await RunAsync("ttl", "k", "--clear")).ExitCode);
        Assert.Equal(("none\n", "5\n"), ((await RunAsync("ttl", "k")).Output, (await RunAsync("get", "k")).Output));
        Assert.Equal(2, (await RunAsync("ttl", "k", "1h", "--clear")).ExitCode);
        Assert.Equal(2, (await RunAsync("put", "k", "1", "--ttl", "0s")).ExitCode);
    }

    [Fact]
    public async Task Export_and_import_carry_the_ttl()
    {
        await RunAsync("put", "exported", "1", "--ttl", "2h");
        var lines = (await RunAsync("export", "exported")).Output;
        await RunAsync("del", "exported");
        Assert.Equal("1\n", (await CliRun.OfAsync(["import"], node.Endpoint, lines)).Output);
        Assert.Equal(2, await HoursOfAsync("exported"));
        var bad = await CliRun.OfAsync(["import"], node.Endpoint, """{"key":"a","value":"1","ttl_ms":0}""");
        Assert.Contains("ttl_ms must be from 1", bad.Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_restored_key_has_its_remaining_ttl()
    {
        await RunAsync("put", "saved/1", "1", "--ttl", "2h");
        Assert.Equal(0, (await RunAsync("backup", "create", _home)).ExitCode);
        Assert.Equal("1\n", (await RunAsync("restore", _home, "--prefix", "saved/", "--as", "restored/")).Output);
        Assert.Equal(2, await HoursOfAsync("restored/1"));
    }

    [Fact]
    public async Task Only_backups_see_the_ttl_of_a_lease_that_ends_with_its_key()
    {
        await using var client = await KvClient.ConnectAsync([node.Endpoint]);
        await client.PutAsync("own-lease", "1", TimeSpan.FromHours(2));
        var read = Assert.NotNull(await client.GetAsync("own-lease"));
        Assert.Equal(("1", null), (read.ValueText, read.TimeToLive));
        var range = (await client.Cluster.MapAsync()).Ranges
            .Last(place => place.Keyspace == "default" && place.Keys.Start.Span.SequenceCompareTo(read.Key.Span) <= 0);
        var saved = await client.Cluster.ReadRangeAsync(range).SelectMany(part => part.Entries)
            .SingleAsync(entry => entry.Key == read.Key);
        Assert.Equal(2, Math.Round(Assert.NotNull(saved.TimeToLive).TotalHours));

        await client.PutAsync("own-lease", "2", new KvWriteOptions { KeepTimeToLive = true });
        Assert.Null(Assert.NotNull(await client.GetAsync("own-lease")).TimeToLive);
    }

    [Fact]
    public async Task The_ttl_command_says_that_a_leased_key_expires_with_its_lease()
    {
        await using var client = await KvClient.ConnectAsync([node.Endpoint]);
        await client.PutAsync("leased", "1", TimeSpan.FromHours(2));
        foreach (var run in new[] { await RunAsync("ttl", "leased"), await RunAsync("ttl", "leased", "--clear") })
        {
            Assert.Equal((0, "none\n"), (run.ExitCode, run.Output));
            Assert.Contains("expires with its lease", run.Error, StringComparison.Ordinal);
        }
        Assert.Empty((await RunAsync("ttl", "leased", "1h")).Error);
        Assert.Empty((await RunAsync("ttl", "leased", "--clear")).Error);
    }

    private Task<CliRun> RunAsync(params string[] arguments) => CliRun.OfAsync(arguments, node.Endpoint);

    private async Task AssertHoursAfterAsync(int hours, params string[] arguments)
    {
        var run = await RunAsync(arguments);
        Assert.True(run.ExitCode == 0, run.Error);
        Assert.Equal(hours, await HoursOfAsync("k"));
    }

    private async Task<int> HoursOfAsync(string key)
    {
        using var json = JsonDocument.Parse((await RunAsync("ttl", key, "-o", "json")).Output);
        return (int)Math.Round(json.RootElement.GetProperty("ttl_ms").GetDouble() / 3_600_000);
    }
}
