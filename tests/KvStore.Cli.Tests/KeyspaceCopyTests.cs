using System.Globalization;
using System.Text.Json;
using KvStore.Client;
using KvStore.Client.Indexes;

namespace KvStore.Cli.Tests;

/// <summary>An export and an import keep the indexes, and never prolong the life of a key.</summary>
public sealed class KeyspaceCopyTests(SingleNode node) : IClassFixture<SingleNode>
{
    private static readonly KvIndexDefinition ByLogin =
        new("org/", "login", KvIndexField.Tenant(subprefix: "users/"), new("/login")) { IsUnique = true };

    [Fact]
    public async Task A_renamed_keyspace_has_its_indexes_and_no_key_that_had_a_lease()
    {
        await using var client = await node.ConnectAsync();
        await DoAsync("keyspace create old");
        await DoAsync("keyspace create new");
        var old = client.Keyspace("old");
        KvIndexDefinition[] indexes =
        [
            ByLogin,
            new("users/", "email", new KvIndexField("/email") { IsFolded = true, IsRequired = true })
            {
                IsUnique = true,
            },
            new("users/", "tags", new("/tags") { IsArray = true, IsLowercase = true },
                new("/age", KvIndexFieldType.Integer)),
        ];
        foreach (var index in indexes) await old.Indexes.CreateAsync(index);
        await old.PutAsync("users/1", """{"email":"ann"}""");
        var lease = await client.Leases.GrantUnattendedAsync(TimeSpan.FromHours(1));
        await old.PutAsync("workers/1", "here", new KvWriteOptions { Lease = lease });

        var lines = await DoAsync("export --keyspace old");
        var checkedKeys = await DoAsync("import --keyspace new --dry-run", lines);
        var imported = await DoAsync("import --keyspace new", lines);
        var repeated = await DoAsync("import --keyspace new", lines);

        Assert.Equal(("1\n", "1\n", "1\n"), (checkedKeys, imported, repeated));
        Assert.Equal("users/1\n", await DoAsync("scan --keys-only --keyspace new"));
        Assert.Equal(indexes.Select(index => (index, KvIndexState.Ready)),
            (await client.Keyspace("new").Indexes.ListAsync()).Select(index => (index.Definition, index.State)));
        Assert.DoesNotContain("\"index\"", await DoAsync("export --keyspace old --no-indexes"));
    }

    [Fact]
    public async Task The_export_of_a_tenant_adds_an_index_only_where_none_covers_it()
    {
        await using var client = await node.ConnectAsync();
        await client.Indexes.CreateAsync(ByLogin);
        await client.PutAsync("org/acme/users/1", """{"login":"ann"}""");

        var lines = await DoAsync("export", prefix: "org/acme/");
        await DoAsync("import", lines, prefix: "org/zeta/");
        await DoAsync("import", lines, prefix: "alone/");

        Assert.Equal("zeta", (await client.Indexes.DescribeAsync("org/zeta/users/", "login")).Tenant);
        Assert.True(await client.Indexes.DescribeAsync("alone/users/", "login") is
            { Tenant: null, Definition.IsUnique: true });
    }

    [Fact]
    public async Task An_index_that_the_target_violates_fails_the_import()
    {
        const string Lines = """
            {"key":"twins/1","value":{"name":"ann"}}
            {"key":"twins/2","value":{"name":"ann"}}
            {"index":"name","prefix":"twins/","unique":true,"fields":[{"pointer":"/name","type":"text"}]}
            """;

        Assert.Equal("2\n", await DoAsync("import --no-indexes", Lines));
        var run = await CliRun.OfAsync(["import", "--timeout", "60s"], node.Endpoint, Lines);

        Assert.Equal(4, run.ExitCode);
        Assert.Contains("line 3: the index 'name' was not created", run.Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_key_keeps_its_deadline_and_stays_dead_after_it()
    {
        await using var client = await node.ConnectAsync();
        var hours = Random.Shared.Next(3, 100);
        await DoAsync($"put token x --ttl {hours}h");
        var line = await DoAsync("export token");
        var expires = JsonElement.Parse(line).GetProperty("expires");
        await client.DeleteAsync("token");

        Assert.Equal("0\n", await DoAsync("import", ExportedHoursAgo(hours + 1)));
        Assert.Null(await client.GetAsync("token"));
        await DoAsync("import", ExportedHoursAgo(hours - 2));
        Assert.Equal(2, await HoursLeftAsync());
        await DoAsync("import --revive-expired", ExportedHoursAgo(hours + 1));
        Assert.Equal(hours, await HoursLeftAsync());

        string ExportedHoursAgo(int age) => line.Replace(expires.GetString()!,
            expires.GetDateTimeOffset().AddHours(-age).ToString("O", CultureInfo.InvariantCulture),
            StringComparison.Ordinal);

        async Task<double> HoursLeftAsync() =>
            Math.Round((await client.GetAsync("token"))!.Value.TimeToLive!.Value.TotalHours);
    }

    private async Task<string> DoAsync(string command, string input = "", string prefix = "")
    {
        var settings = prefix.Length > 0 ? $";Prefix={prefix}" : "";
        var run = await CliRun.OfAsync(command.Split(' '), $"{node.Endpoint};Timeout=60s{settings}", input);
        Assert.True(run.ExitCode == 0, run.Error);
        return run.Output;
    }
}
