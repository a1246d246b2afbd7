using Google.Protobuf;
using Grpc.Net.Client;
using KvStore.Client;
using KvStore.Client.Locks;
using KvStore.Protocol.V1;

namespace KvStore.Server.Tests.EndToEnd.LongRunning;

/// <summary>One client outlives several lifetimes of client sessions and unrenewed leases.</summary>
public sealed class AgeingTests : IAsyncLifetime
{
    private const int Generations = 3;
    private readonly SingleNode _node = new();

    public Task InitializeAsync()
    {
        _node.Options = _node.Options with
        {
            SessionTimeToLiveSeconds = 1, UncheckedSetting = nameof(_node.Options.SessionTimeToLiveSeconds),
        };
        return _node.InitializeAsync();
    }

    public Task DisposeAsync() => _node.DisposeAsync();

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Writes_watches_and_locks_keep_working(bool isBusy)
    {
        await using var client = await _node.ConnectAsync();
        using var channel = GrpcChannel.ForAddress(_node.Endpoint);
        await using var held =
            await client.Locks.AcquireAsync("job", new KvLockOptions { TimeToLive = TimeSpan.FromSeconds(9) });
        await using var watch = client
            .WatchAsync(KvRange.Single("count"), new KvWatchOptions { Bookmarks = KvWatchBookmarks.Deliver })
            .GetAsyncEnumerator();
        Assert.True(await watch.MoveNextAsync());
        long written = 0, seen = 0;
        for (var generation = 0; generation < Generations; generation++)
        {
            await IncrementAsync();
            // The cluster's own clock measures a generation: an unrenewed lease that outlasts a session.
            var lease = await new Lease.LeaseClient(channel).GrantAsync(new LeaseGrantRequest { TtlMs = 1500 });
            var key = ByteString.CopyFromUtf8("clock");
            await new Kv.KvClient(channel).PutAsync(new PutRequest { Key = key, Lease = lease.Lease });
            await Patiently.UntilAsync(async () =>
            {
                if (isBusy) await IncrementAsync();
                return (await new Kv.KvClient(channel).GetAsync(new GetRequest { Key = key })).Kv is null;
            }, "the lease has expired");
        }
        await IncrementAsync();
        while (seen < written && await watch.MoveNextAsync())
            foreach (var happened in watch.Current.Events) Assert.Equal((ulong)++seen, happened.Entry.Version);
        Assert.False(held.Lost.IsCancellationRequested);

        async Task IncrementAsync() =>
            Assert.Equal(++written,
                (await client.IncrementAsync("count", 1, new KvWriteOptions { Fence = held })).Value);
    }
}
