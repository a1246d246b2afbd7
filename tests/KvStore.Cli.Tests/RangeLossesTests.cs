using KvStore.Cli.Recovery;
using KvStore.Client;

namespace KvStore.Cli.Tests;

/// <summary>
/// Tests the report of which ranges can lose data in a recovery from quorum loss. Group 1 keeps its quorum with node 1,
/// and group 2 is recovered from its replica on node 2.
/// </summary>
public sealed class RangeLossesTests
{
    private const string RecentWrites = "any writes that the replica of group 2 on node 2 has not received";
    private static readonly KvRangePlace First = Range(1, epoch: 1, group: 2, "", "g");
    private static readonly KvRangePlace Moved = Range(2, epoch: 2, group: 2, "g", "n");

    [Fact]
    public void A_range_that_moved_in_without_the_survivor_is_named_with_its_keys() => Assert.Equal(
        [
            "range 2 (keyspace 'default', from 'g' to 'n') can lose ALL its keys: the replica of group 2 on node 2 "
            + "does not hold that range",
            $"range 1 loses {RecentWrites}",
        ],
        Describe([First, Moved], second: [First]));

    [Fact]
    public void Ranges_that_the_survivor_holds_lose_only_recent_writes() =>
        Assert.Equal([$"ranges 1, 2 lose {RecentWrites}"], Describe([First, Moved], second: [First, Moved]));

    [Fact]
    public void A_missed_split_or_merge_loses_no_old_keys() => Assert.Equal([$"ranges 7, 8 lose {RecentWrites}"],
        Describe([Range(7, epoch: 3, group: 2, "", "h"), Range(8, epoch: 3, group: 2, "h", "n")], [First, Moved]));

    [Fact]
    public void A_copy_from_before_the_range_left_and_returned_does_not_count() =>
        Assert.Contains("ALL", Assert.Single(Describe([Moved with { Epoch = 4 }], second: [Moved])));

    [Fact]
    public void A_move_that_the_map_has_missed_is_a_loss_unless_the_target_holds_the_range()
    {
        var listed = Range(2, epoch: 1, group: 1, "g", "n");
        Assert.Empty(Describe([listed], second: [Moved]));
        Assert.Contains("ALL", Assert.Single(Describe([listed], second: [])));
    }

    [Fact]
    public void A_survivor_of_an_earlier_release_is_not_assumed_to_hold_moved_ranges() =>
        Assert.Collection(Describe([First, Moved], second: null),
            line => Assert.EndsWith("node 2 cannot report whether it holds it", line),
            line => Assert.Equal($"range 1 loses {RecentWrites}", line));

    private static List<string> Describe(KvRangePlace[] listed, KvRangePlace[]? second)
    {
        var replica = new KvReplicaStatus(0, 0, "follower", 1, 0, 9, 9, 9, 1, 0, 0, "", "");
        var plan = new RecoveryPlan([new(1, 0, "", replica) { Source = 1 }, new(2, 2, "", replica) { Source = 2 }]);
        var held = new Dictionary<ulong, IReadOnlyList<KvRangePlace>> { [1] = [] };
        if (second is not null) held[2] = second;
        return [.. new RangeLosses(new("", 1, 3, [], [], listed), plan, held).Describe(key => key.ToString())];
    }

    private static KvRangePlace Range(ulong id, ulong epoch, ulong group, string start, string end) =>
        new(id, epoch, group, "default", new KvRange(start, end));
}
