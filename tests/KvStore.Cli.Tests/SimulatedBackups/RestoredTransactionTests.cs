using Google.Protobuf;
using KvStore.Backup;
using KvStore.Backup.Continuous;
using KvStore.Backup.Encryption;
using KvStore.Backup.Files;
using KvStore.Client;
using KvStore.Client.History;
using KvStore.StateMachine.Protos.Commands;
using static KvStore.Cli.Tests.SimulatedBackups.BackupScene;

namespace KvStore.Cli.Tests.SimulatedBackups;

/// <summary>
/// Tests that a restore never contains half a transaction. Each transaction writes the same number to keys in two
/// ranges, so the two restored keys must be equal.
/// </summary>
public sealed class RestoredTransactionTests
{
    private static readonly string[] Pairs = ["ah", "ou", "ua"];

    [Scenario]
    public void No_second_and_no_newest_state_has_half_a_transaction_although_clocks_are_wrong()
    {
        using var scene = new BackupScene(1, nodes: 3);
        foreach (var (node, seconds) in scene.World.Nodes.Zip([-3.3, 0, 2.6]))
            node.WallClockError = TimeSpan.FromSeconds(seconds);
        // Often drop FinishPart, the last step of a transaction, so that plain writes overtake it before it is retried.
        scene.World.Network.Filter = (_, _, frame) =>
            frame.Calls.All(call => call.Command?.FinishPart is null) || scene.Random.Chance(60);
        foreach (var pair in Pairs) _ = WriteAsync(scene, pair);
        scene.Pass(1);
        scene.Save(4);
        for (var step = 0; step < 6; step++)
        {
            scene.Save(1);
            Restore(scene, at: null);
        }
        var window = Assert.Single(scene.Covered);
        Assert.True(window.Until - window.From >= 3);
        var restored = new List<int>();
        for (var at = window.From; at <= window.Until; at++) restored.Add(Restore(scene, at));
        Assert.Equal(restored.Order(), restored);
        Assert.True(restored[^1] > restored[0]);
    }

    [Scenario]
    public void The_window_does_not_pass_a_transaction_that_is_finished_in_only_one_group()
    {
        using var scene = new BackupScene(1, nodes: 3);
        scene.Save(4);
        var (world, began) = (scene.World, scene.Second);
        Assert.NotEqual(world.LeaderOf(world.RangeOf("a").Group), world.LeaderOf(world.RangeOf("h").Group));
        world.Network.Filter = (_, _, frame) =>
            frame.Calls.All(call => call.Command is null or { FinishPart: null, ResolvePart: null });
        world.Run(WriteOnceAsync(scene, "ah", 1));
        scene.Save(3);
        Assert.InRange(Assert.Single(scene.Covered).Until, began, began + 1);
        Assert.Equal(0, Restore(scene, at: null));
        world.Network.Filter = null;
        scene.Save(3);
        Assert.Equal(1, Restore(scene, Assert.Single(scene.Covered).Until));
    }

    [Scenario]
    public void The_newest_state_ends_where_an_unreachable_range_does_and_says_so()
    {
        using var scene = new BackupScene(1);
        foreach (var pair in Pairs) _ = WriteAsync(scene, pair);
        scene.Save(4);
        scene.Cluster.Unreachable = scene.World.RangeOf("h").Id.Value;
        scene.Save(13);
        Assert.True(Restore(scene, at: null) > 0);
        Assert.Contains($"range {scene.Cluster.Unreachable} is not stored beyond", scene.Told[^1],
            StringComparison.Ordinal);
    }

    [Scenario]
    public void A_segment_that_is_cut_short_covers_no_second_of_a_write_that_it_lacks()
    {
        using var scene = new BackupScene(1);
        using var file = new BackupFileWriter(new BackupFolder(scene.Storage, ""), (BackupKey?)null);
        var copier = new RangeCopier(new LogRange(1, "default", 0, 0, 5), file, [], scene);
        var mark = new KvHistoryMark(Revision: 4, Second: 11);
        Add(revision: 1, second: 12, earliest: 10);
        Add(revision: 2, second: 10, earliest: 10);
        Assert.Equal((1UL, 10, 12), (copier.Range.Through, copier.Range.Second, copier.Range.LatestSecond));
        Add(revision: 3, second: 13, earliest: 13);
        Add(revision: 4, second: 13, earliest: 13);
        Assert.Equal((3UL, 11, 13), (copier.Range.Through, copier.Range.Second, copier.Range.LatestSecond));
        Assert.Contains("with missing revisions",
            Assert.Throws<KvBackupException>(() => Add(revision: 6, second: 13, earliest: 13)).Message,
            StringComparison.Ordinal);

        void Add(ulong revision, long second, long earliest) => copier.Add(
            new KvChange(new KvEntry("k", "v", 1, revision, revision, default), second) { EarliestSecond = earliest },
            mark);
    }

    /// <summary>Restores a backup, and asserts that both keys of each pair hold the same number.</summary>
    /// <returns>The sum of the pairs' numbers.</returns>
    private static int Restore(BackupScene scene, long? at)
    {
        using var target = scene.NewCluster();
        Done(scene.RestoreAsync(target, at));
        var values = target.Entries("default").ToDictionary(entry => entry.KeyText, entry => entry.ValueText);
        return Pairs.Sum(pair => int.Parse(
            Assert.Single(pair.Select(range => values.GetValueOrDefault($"{range}/{pair}", "0")).Distinct()), null));
    }

    private static async Task WriteAsync(BackupScene scene, string pair)
    {
        for (var number = 1; ; number++)
        {
            await WriteOnceAsync(scene, pair, number);
            await scene.World.DelayAsync(scene.Random.Between(TimeSpan.Zero, TimeSpan.FromMilliseconds(100)));
        }
    }

    private static async Task WriteOnceAsync(BackupScene scene, string pair, int number)
    {
        var (range, transaction) = (scene.World.RangeOf(pair), new Transaction { AcrossRanges = true });
        foreach (var letter in pair)
            transaction.Success.Add(new TransactionOperation
            {
                Put = new TransactionPut
                {
                    Key = ByteString.CopyFromUtf8($"{letter}/{pair}"), Value = ByteString.CopyFromUtf8($"{number}"),
                },
            });
        if (scene.World.LeaderOf(range.Group) is { } leader)
            await scene.World.Propose(leader, range, new Command { Transaction = transaction });
    }
}
