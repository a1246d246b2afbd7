using KvStore.Client;
using KvStore.Client.Internal.Routing;

namespace KvStore.Server.Tests.EndToEnd;

public sealed class SpreadPrefixTests(SingleNode node) : DivisibleKeysTests(node), IClassFixture<SingleNode>
{
    protected override string Keyspace => "default";

    [Fact]
    public async Task Units_under_a_spread_prefix_stay_whole_and_keep_their_order()
    {
        await using var client = await ConnectAsync("user/");
        var refusal = await Assert.ThrowsAsync<KvPreconditionFailedException>(
            () => client.Cluster.SplitRangeAsync("user/17/name"));
        Assert.Contains("inside a colocation unit", refusal.Message, StringComparison.Ordinal);
        var from = new KvWatchOptions { FromRevision = (await client.PutAsync("user/17/name", "Ada")).Revision };
        await CutAsync(client, "user/17/");

        var batch = await client.WatchAsync(KvRange.Prefix("user/17/"), from).FirstAsync();
        Assert.Equal("user/17/name", batch.Events[0].KeyText);
        var ranges = client.Dispatcher.Topology.Current.RangesOf(Keyspace);
        Assert.Null(ColocationUnits.WhyDivisible(ranges, KvRange.Prefix("users/")));
    }

    protected override Task AllowCutsAsync(KvClient client, string prefix) => client.Cluster.SpreadPrefixAsync(prefix);
}
