using KvStore.Client;
using KvStore.StateMachine.Commands;

namespace KvStore.Cli.Tests;

/// <summary>
/// A restore adds a fence and a version to each write, and a condition if it restores a prefix. The largest records
/// that a client can store must still fit in its requests.
/// </summary>
public sealed class LargestRecordRestoreTests : IAsyncLifetime
{
    private readonly string _backups = Directory.CreateTempSubdirectory("kvstore-largest-").FullName;
    private readonly SingleNode _source = new(), _target = new();

    public async Task InitializeAsync()
    {
        foreach (var node in (SingleNode[])[_source, _target])
        {
            node.Options = node.Options with { ValueBytesMax = CommandLimits.OrdinaryValueBytesMax };
            await node.InitializeAsync();
        }
    }

    public async Task DisposeAsync()
    {
        await Task.WhenAll(_source.DisposeAsync(), _target.DisposeAsync());
        Directory.Delete(_backups, recursive: true);
    }

    [Theory]
    [InlineData]
    [InlineData("--prefix", "a/")]
    [Trait("Category", "Long")]
    public async Task The_longest_keys_are_restored_with_the_largest_values(params string[] selection)
    {
        var saved = await BackUpAsync();

        await TwoSites.RunAsync(_target, ["restore", _backups, .. selection]);

        await using var client = await _target.ConnectAsync();
        foreach (var (key, value) in saved)
            Assert.True(value == (await client.GetAsync(key))?.Value, $"The key {key[..3]} was not restored.");
    }

    /// <summary>Saves two plain records, which a restore could batch, one with a lease, and one with a TTL.</summary>
    private async Task<Dictionary<string, KvBytes>> BackUpAsync()
    {
        await using var client = await _source.ConnectAsync();
        var lease = await client.Leases.GrantUnattendedAsync(TimeSpan.FromHours(1));
        KvWriteOptions[] kinds = [new(), new(), new() { Lease = lease }, new() { TimeToLive = TimeSpan.FromHours(1) }];

        Dictionary<string, KvBytes> saved = [];
        foreach (var (index, options) in kinds.Index())
        {
            var key = $"a/{index}".PadRight(CommandLimits.KeyBytesMax, 'k');
            var value = new byte[CommandLimits.OrdinaryValueBytesMax];
            new Random(index).NextBytes(value);

            await client.PutAsync(key, value, options);
            saved[key] = value;
        }

        await TwoSites.RunAsync(_source, "backup", "create", _backups);
        return saved;
    }
}
