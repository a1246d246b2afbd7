using Grpc.Net.Client;
using KvStore.Client.Indexes;
using KvStore.Client.Internal.Routing;
using KvStore.Protocol.V1;
using KvStore.StateMachine.Placement;
using Microsoft.Extensions.Time.Testing;

namespace KvStore.Client.Tests.CrossRange;

/// <summary>
/// Tests the SDK's check of the cluster version. The client sees an old version, but the node would accept all calls,
/// so any refusal comes from the client.
/// </summary>
public sealed class ClusterVersionTests(SingleNode node) : CrossRangeTest(node)
{
    private readonly RecordedCalls _calls = new() { ClusterVersion = VersionCheck.Oldest - 1 };

    [Fact]
    public void The_client_serves_the_same_versions_as_the_nodes() =>
        Assert.Equal(ClusterVersions.Minimum, VersionCheck.Oldest);

    [Theory]
    [InlineData("put")]
    [InlineData("scan")]
    [InlineData("run")]
    [InlineData("watch")]
    [InlineData("index")]
    public async Task A_call_is_not_sent_to_an_old_cluster_and_its_error_names_the_remedy(string kind)
    {
        using var channel = GrpcChannel.ForAddress(Node.Endpoint);
        _calls.FixedMap = await new Protocol.V1.Cluster.ClusterClient(channel).GetMapAsync(new());
        var time = new FakeTimeProvider();
        var options = new KvClientOptions { TimeProvider = time, Transport = KvTransport.Unary };
        await using var client = new KvClient([Node.Endpoint], options,
            address => new InterceptedChannel(address, _calls));

        var call = CallAsync(client, kind);
        await Patiently.UntilAsync(() =>
        {
            // The deadline must not pass before the client has seen a map twice.
            time.Advance(TimeSpan.FromMilliseconds(_calls.Count < 2 ? 1 : 500));
            return call.IsCompleted;
        }, "the call has ended");

        // If the deadline cuts off the last attempt, the error is a timeout with the reason of the earlier attempts.
        var refusal = await Assert.ThrowsAnyAsync<KvException>(() => call);
        Assert.True(refusal is KvUnavailableException or KvTimeoutException);
        Assert.Equal((KvOutcome.NotApplied, KvErrorReason.ClusterVersionTooLow), (refusal.Outcome, refusal.Reason));
        Assert.Contains("kvctl cluster upgrade", refusal.Message, StringComparison.Ordinal);
        Assert.All(_calls.Of<object>(), each => Assert.IsType<GetMapRequest>(each.Request));
    }

    [Theory]
    [InlineData("put")]
    [InlineData("index")]
    public async Task A_waiting_call_succeeds_once_the_version_is_raised(string kind)
    {
        await using var client = Connect(_calls);
        var call = CallAsync(client, kind);
        await Patiently.UntilAsync(() => _calls.Count >= 2, "the client has seen the old version");
        Assert.False(call.IsCompleted);

        _calls.ClusterVersion = VersionCheck.Oldest;

        await call;
    }

    [Fact]
    public async Task An_old_cluster_can_be_shown_and_upgraded()
    {
        await using var client = Connect(_calls);

        Assert.Equal((int)VersionCheck.Oldest - 1, (await client.Cluster.MapAsync()).ClusterVersion);
        Assert.True((await client.Cluster.StatusOfAnyNodeAsync()).Ready);
        Assert.NotEmpty(await client.Cluster.ListRangesAsync());
        Assert.NotEmpty(await client.Keyspaces.ListStaleAsync());
        Assert.Equal((int)ClusterVersions.Newest, await client.Cluster.UpgradeAsync());
    }

    private static Task CallAsync(KvClient client, string kind) => kind switch
    {
        "put" => client.PutAsync("a", "1").AsTask(),
        "scan" => client.CountAsync(KvRange.All),
        "run" => client.RunAsync(async tx => await tx.IncrementAsync("a")),
        "watch" => client.WatchAsync("a").FirstAsync().AsTask(),
        _ => client.Indexes.CreateAsync(new("t/", "name", KvIndexField.Tenant(), new KvIndexField("/name"))),
    };
}
