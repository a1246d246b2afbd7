using System.Reflection;
using KvStore.Client;
using KvStore.Client.Transactions;
using KvStore.Simulation.World;

namespace KvStore.Server.Tests.Memory;

/// <summary>
/// Tests range deletion on a real node that has 15 MB of free memory and has paged part of its key index out to disk.
/// Deleting all the keys in one transaction would need 44 MB.
/// </summary>
public sealed class PagedDeletionTests : IAsyncLifetime
{
    private const int Keys = 20_000;

    private readonly SingleNode _home = new();

    public async Task InitializeAsync()
    {
        _home.Options = _home.Options with { IndexMemoryMebibytes = 1 };
        _home.Host.Memory = new DrivenGauge { LimitBytes = 64 << 20, Live = 0.65 };
        await _home.InitializeAsync();
    }

    public Task DisposeAsync() => _home.DisposeAsync();

    [Fact]
    [Trait("Category", "Long")]
    public async Task An_interval_that_does_not_fit_is_refused_as_a_transaction_but_deleted_in_pieces()
    {
        await using var client = await _home.ConnectAsync();
        var (prefix, padding) = (KvRange.Prefix("a/"), new string('k', 990));
        foreach (var some in Enumerable.Range(0, Keys).Chunk(500))
            await Task.WhenAll(some.Select(number => client.PutAsync($"a/{number}{padding}", "").AsTask()));
        await Patiently.UntilAsync(() => _home.Server.Node!.UncachedIndexBytes > 0, "some keys are only on disk");

        var refusal = await Assert.ThrowsAsync<KvInvalidArgumentException>(async () =>
            await client.Transaction().Then(KvOperation.Delete(prefix)).CommitAsync());

        Assert.Equal(KvErrorReason.MemoryFull, refusal.Reason);
        Assert.Matches(@"delete at most \d+ keys at once .* or raise its memory limit; .*DeleteInStepsAsync",
            refusal.Message);
        Assert.Equal(Keys, await client.DeleteAsync(prefix));
    }

    [Fact]
    public async Task A_deletion_fails_if_even_one_key_is_refused()
    {
        await using var client = await _home.ConnectAsync();
        foreach (var key in (string[])["a/1", "a/2", "a/3"]) await client.PutAsync(key, "");
        var keys = DispatchProxy.Create<IKvOperations, RefusedTransactions>();
        ((RefusedTransactions)keys).Client = client;

        await Assert.ThrowsAsync<KvResourceExhaustedException>(async () =>
            await keys.DeleteAsync(KvRange.Prefix("a/")));
    }

    /// <summary>Refuses every transaction for lack of memory, and passes all other calls to the client.</summary>
    public class RefusedTransactions : DispatchProxy
    {
        private int _refusals;

        public KvClient? Client { get; set; }

        protected override object? Invoke(MethodInfo? targetMethod, object?[]? args)
        {
            if (targetMethod!.Name != nameof(IKvOperations.Transaction)) return targetMethod.Invoke(Client, args);
            Assert.True(++_refusals < 10, "the deletion repeats its smallest piece");
            throw new KvResourceExhaustedException("no memory") { Reason = KvErrorReason.MemoryFull };
        }
    }
}
