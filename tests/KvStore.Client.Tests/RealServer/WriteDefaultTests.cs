using Google.Protobuf;
using Grpc.Core;
using Grpc.Net.Client;
using KvStore.Client.Elections;
using KvStore.Client.Locks;
using KvStore.Client.Transactions;
using KvStore.Protocol.V1;

namespace KvStore.Client.Tests.RealServer;

/// <summary>What increments, deletions and releases do when the caller has chosen no option.</summary>
public sealed class WriteDefaultTests(SingleNode node) : SharedNode(node)
{
    private static readonly TimeSpan Hour = TimeSpan.FromHours(1);

    [Theory, InlineData(false), InlineData(true)]
    public async Task Every_kind_of_increment_keeps_the_TTL_or_the_lease(bool isLeased)
    {
        var lease = isLeased ? await Client.Leases.GrantUnattendedAsync(Hour) : default;
        var expiry = new KvWriteOptions { Lease = lease, TimeToLive = isLeased ? null : Hour };
        using var channel = GrpcChannel.ForAddress(Endpoint);
        var raw = new IncrementRequest { Key = ByteString.CopyFromUtf8(Prefix + "n"), Delta = 1 };
        Func<Task>[] increments =
        [
            () => Client.IncrementAsync("n").AsTask(),
            () => new Kv.KvClient(channel).IncrementAsync(raw).ResponseAsync,
            () => Client.RunAsync(async tx => await tx.IncrementAsync("n")),
            () => Client.RunAsync(async tx => await tx.AddAsync("n")),
            () => Client.RunAsync(async tx =>
            {
                await tx.AddAsync("n", 5);
                await tx.IncrementAsync("n", -4);
            }),
            () => Client.RunAsync(async tx =>
            {
                await tx.AddAsync("n", 5, expiry);
                await tx.AddAsync("n", -4);
            }),
        ];

        foreach (var increment in increments)
        {
            await Client.PutAsync("n", "1", expiry);
            await increment();
            var entry = (await Client.GetAsync("n"))!.Value;
            Assert.Equal(("2", lease, !isLeased), (entry.ValueText, entry.Lease, entry.TimeToLive is not null));
        }

        await Client.IncrementAsync("n", 1, new KvWriteOptions { ClearTimeToLive = true });
        Assert.True(await Client.GetAsync("n") is { Lease.IsNone: true, TimeToLive: null });
    }

    [Fact]
    public async Task Only_an_explicit_all_deletes_all_keys()
    {
        await Client.PutAsync("a/1", "");
        foreach (var slip in new[] { KvRange.Prefix(""), KvRange.From(""), new KvRange("", ""), default })
        {
            await Assert.ThrowsAsync<KvInvalidArgumentException>(() => Client.DeleteAsync(slip));
            await Assert.ThrowsAsync<KvInvalidArgumentException>(() => Client.DeleteInStepsAsync(slip));
            await Assert.ThrowsAsync<KvInvalidArgumentException>(() => Client.RunAsync(tx => tx.Delete(slip)));
            Assert.Throws<KvInvalidArgumentException>(() => KvOperation.Delete(slip));
            Assert.Equal(KvRange.All, slip);
        }

        Assert.Equal(1, await Client.DeleteAsync(KvRange.All));
    }

    [Fact]
    public async Task A_gRPC_deletion_without_bounds_is_refused()
    {
        using var channel = GrpcChannel.ForAddress(Endpoint);
        var delete = new TransactionOperation { Delete = new() { End = ByteString.Empty } };
        var request = new TransactionRequest { AcrossRanges = true, Failure = { delete } };

        var refusal = await Assert.ThrowsAsync<RpcException>(
            () => new Kv.KvClient(channel).TransactionAsync(request).ResponseAsync);

        Assert.Contains("both bounds are empty", refusal.Status.Detail, StringComparison.Ordinal);
    }

    [Fact]
    public async Task The_end_of_a_lost_lock_reports_the_loss_once_unless_it_is_abandoned()
    {
        var releases = 0;
        Func<KvLock, Task>[] endings =
        [
            held => held.DisposeAsync().AsTask(), held => held.ReleaseAsync(),
            held => new KvLeadership(held).DisposeAsync().AsTask(), held => new KvLeadership(held).ResignAsync(),
        ];

        foreach (var end in endings)
        {
            var held = Lost();
            await Assert.ThrowsAsync<KvLeaseLostException>(() => end(held));
            await end(held);
        }
        await using (var held = Lost()) await held.AbandonAsync();

        Assert.Equal(endings.Length + 1, releases);

        KvLock Lost() => new("name", fencingToken: 1, new CancellationToken(canceled: true), () => releases++);
    }
}
