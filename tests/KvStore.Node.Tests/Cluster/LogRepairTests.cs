using KvStore.Raft;
using KvStore.Simulation.MemoryStorage;
using KvStore.Storage.FileSystem;
using KvStore.Storage.Wal;
using Microsoft.Extensions.Logging.Abstractions;

namespace KvStore.Node.Tests.Cluster;

/// <summary>Replicas fetch the entries that a corrupt WAL has lost, so a group heals without a quorum.</summary>
public sealed class LogRepairTests : IDisposable
{
    private static readonly GroupId Group = new(1);
    private static readonly TimeSpan Limit = TimeSpan.FromSeconds(30), Moment = TimeSpan.FromMilliseconds(50);

    private readonly Dictionary<string, string> _written = [];
    private readonly Dictionary<VirtualNode, ulong> _walIds = [];
    private VirtualCluster _cluster = null!;

    private IReadOnlyList<VirtualNode> Nodes => _cluster.Nodes;

    public void Dispose() => _cluster.Dispose();

    [Theory, InlineData(2), InlineData(3)]
    public void Replicas_that_lost_different_entries_heal_without_a_rebuild(int corrupt)
    {
        StartCluster();
        var entries = Put(count: 5);
        var ids = ReplicaIds(Group);
        StopAll();

        for (var i = 0; i < corrupt; i++) Corrupt(Nodes[i], Group, entries[i]);
        foreach (var node in Nodes) node.Start();

        Assert.Equal(3 - corrupt, Nodes.Count(node => node.Node.RunsReplica(Group)));
        Assert.All(Nodes, node => Assert.True(node.Node.RunsReplica(GroupId.Meta)));
        AssertHealed(Group);
        Assert.Equal(ids, ReplicaIds(Group));
    }

    [Theory, InlineData(2), InlineData(3)]
    public void Nodes_that_crashed_with_idle_groups_heal_without_a_rebuild(int corrupt)
    {
        StartCluster();
        var entries = Put(count: 5);
        var ids = ReplicaIds(Group).Concat(ReplicaIds(GroupId.Meta)).ToList();
        foreach (var node in Nodes) node.Crash();

        // The first node loses the last entry of its log.
        for (var i = 0; i < corrupt; i++) Corrupt(Nodes[i], Group, entries[^(1 + i)]);
        foreach (var node in Nodes) node.Start();

        Assert.All(Nodes, node => Assert.True(node.Node.RunsReplica(GroupId.Meta)));
        Assert.Equal(3 - corrupt, Nodes.Count(node => node.Node.RunsReplica(Group)));
        AssertHealed(Group);
        Assert.Equal(ids, ReplicaIds(Group).Concat(ReplicaIds(GroupId.Meta)));
    }

    [Fact]
    public void A_replica_that_lost_its_last_entry_in_a_crash_does_not_vote_for_a_log_without_it()
    {
        StartCluster();
        Stop(Nodes[2]);
        var last = Put(count: 2)[^1];
        foreach (var node in Nodes.Take(2)) node.Crash();
        Corrupt(Nodes[0], Group, last);

        Nodes[0].Start();
        Nodes[2].Start();
        _cluster.RunFor(TimeSpan.FromSeconds(15));
        Assert.Null(_cluster.LeaderOf(Group));
        Assert.NotNull(_cluster.LeaderOf(GroupId.Meta));

        Nodes[1].Start();
        AssertHealed(Group);
    }

    [Fact]
    public void A_checkpoint_covers_the_last_entry_that_a_crashed_node_has_lost()
    {
        StartCluster();
        var (victim, last) = (Nodes[0], Put(count: 2)[^1]);
        _cluster.WaitUntilConverged(Group);
        var hole = BatchesOf(victim, (Group, last));
        victim.RequestCheckpoints();
        _cluster.RunFor(TimeSpan.FromSeconds(1));
        foreach (var node in Nodes) node.Crash();
        Corrupt(victim, hole);

        victim.Start();

        Assert.True(victim.Node.RunsReplica(Group));
        foreach (var node in Nodes.Skip(1)) node.Start();
        AssertHealed(Group);
    }

    [Theory, InlineData(true), InlineData(false)]
    public void The_meta_group_heals_with_or_without_a_map_in_its_checkpoints(bool checkpointsMap)
    {
        StartCluster(options => options with { CheckpointsEachMap = checkpointsMap });
        Put(count: 1);
        var entries = Enumerable.Range(0, 5).Select(_ => OpenMetaSession()).ToList();
        var ids = ReplicaIds(GroupId.Meta);
        StopAll();

        for (var i = 0; i < Nodes.Count; i++) Corrupt(Nodes[i], GroupId.Meta, entries[i]);
        foreach (var node in Nodes) node.Start();

        Assert.DoesNotContain(Nodes, node => node.Node.RunsReplica(GroupId.Meta));
        Assert.All(Nodes, node => Assert.Equal(checkpointsMap, node.Node.Map is not null));
        AssertHealed(GroupId.Meta);
        Assert.Equal(ids, ReplicaIds(GroupId.Meta));
    }

    [Fact]
    public void The_release_of_the_corrupt_segments_spares_a_repaired_log_whose_replica_does_not_run_yet()
    {
        StartCluster();
        var (victim, data, meta) = (Nodes[0], Put(count: 3)[0], OpenMetaSession());
        OpenMetaSession();
        StopAll();
        Corrupt(victim, (Group, data), (GroupId.Meta, meta));
        Corrupt(Nodes[1], GroupId.Meta, meta);
        victim.Start();
        Nodes[1].Start();
        _cluster.RunUntil(() => victim.Node.RunsReplica(Group), Limit);

        Nodes[2].Start();
        _cluster.RunUntil(() => victim.Node.RunsReplica(GroupId.Meta), Limit);

        Assert.True(Recover(victim, victim.Disk.CrashClone(0), GroupId.Meta).CompactedIndex < meta);
    }

    [Fact]
    public void Two_stopped_replicas_repair_each_other_while_the_third_lacks_their_entries()
    {
        StartCluster();
        Stop(Nodes[2]);
        var entries = Put(count: 300);
        StopAll();

        Corrupt(Nodes[0], Group, entries[1]);
        Corrupt(Nodes[1], Group, entries[^5]);
        foreach (var node in Nodes) node.Start();

        AssertHealed(Group);
    }

    [Fact]
    public void A_group_has_no_leader_until_the_only_copy_of_an_entry_returns()
    {
        StartCluster();
        var entries = Put(count: 3);
        StopAll();

        foreach (var node in Nodes.Take(2))
        {
            Corrupt(node, Group, entries[1]);
            node.Start();
        }
        _cluster.RunFor(TimeSpan.FromSeconds(8));
        Assert.DoesNotContain(_cluster.Up, node => node.Node.RunsReplica(Group));

        Nodes[2].Start();
        AssertHealed(Group);
    }

    [Fact]
    public void An_entry_that_the_hole_has_replaced_is_not_restored()
    {
        StartCluster();
        var deposed = _cluster.WaitForLeaderOf(Group);
        var replaced = Put(count: 1)[0].Next;
        _cluster.Network.Isolate(deposed.Id, Nodes.Where(node => node != deposed).Select(node => node.Id));
        _ = _cluster.Propose(deposed, _cluster.RangeOf("key0"), VirtualBatch.Put("key0", "never committed"));
        _cluster.RunFor(TimeSpan.FromSeconds(3));
        Assert.Equal(replaced, _cluster.StatusOf(deposed, Group).Last);
        _cluster.Network.Heal();
        _cluster.WaitUntilConverged(Group);
        Put(count: 2);
        StopAll();

        Corrupt(deposed, Group, replaced);
        deposed.Start();
        _cluster.RunFor(TimeSpan.FromSeconds(1));
        Assert.False(deposed.Node.RunsReplica(Group));

        foreach (var node in Nodes.Where(node => !node.IsUp)) node.Start();
        AssertHealed(Group);
    }

    [Fact]
    public void Lost_changes_of_the_members_take_effect_again()
    {
        StartCluster();
        var (first, rebuilt) = (Put(count: 1)[0], Nodes[2]);
        Stop(rebuilt);
        rebuilt.Disk.DeleteFile($"{WalOf(rebuilt)}/votes");
        rebuilt.Start();
        _cluster.RunUntil(() => rebuilt.Node.RunsReplica(Group) && rebuilt.Node.NotReadyReason is null
            && _cluster.Map.Groups.All(group => group.Wanted.Count == 0), Limit);
        Put(count: 2);
        var voters = VotersOn(rebuilt);
        StopAll();
        var log = Recover(Nodes[0], Nodes[0].Disk.CrashClone(0), Group);
        var changes = log.ConfigurationChanges.Where(index => index > first).ToList();

        Corrupt(Nodes[0], Group, changes[0]);
        Corrupt(Nodes[1], Group, changes[^1]);
        foreach (var node in Nodes) node.Start();

        AssertHealed(Group);
        Assert.All(Nodes, node => Assert.Equal(voters, VotersOn(node)));

        static List<ReplicaId> VotersOn(VirtualNode node) => [.. node.Node.View.Find(Group)!.View.Configuration.Voters];
    }

    [Fact]
    public void A_replica_is_rebuilt_if_no_node_has_its_entries()
    {
        StartCluster();
        var entries = Put(count: 3);
        var (victim, old) = (Nodes[2], ReplicaIds(Group)[2]);
        Stop(victim);
        for (var round = 0; round < 3; round++)
        {
            Put(count: 1);
            foreach (var node in _cluster.Up) node.RequestCheckpoints();
            _cluster.RunFor(TimeSpan.FromSeconds(1));
        }
        Assert.All(_cluster.Up, node => Assert.True(_cluster.StatusOf(node, Group).First > entries[1]));

        Corrupt(victim, Group, entries[1]);
        victim.Start();

        AssertHealed(Group);
        Assert.NotEqual(old, ReplicaIds(Group)[2]);
    }

    [Fact]
    public void A_WAL_that_is_at_its_target_size_keeps_a_log_while_its_entries_are_fetched()
    {
        StartCluster();
        var entries = Put(count: 3);
        var ids = ReplicaIds(Group);
        StopAll();

        for (var i = 0; i < 2; i++)
        {
            Corrupt(Nodes[i], Group, entries[0]);
            Nodes[i].Configure = options => options with { WalSegmentBytes = 128 << 10, WalTargetBytes = 1 << 20 };
            Nodes[i].Start();
        }
        _cluster.RunFor(TimeSpan.FromSeconds(1));
        Nodes[2].Start();

        AssertHealed(Group);
        Assert.Equal(ids, ReplicaIds(Group));
    }

    [Fact]
    public void A_power_failure_during_the_repair_never_shortens_the_log()
    {
        StartCluster();
        var victim = Nodes[2];
        var entries = Put(count: 12, bytes: 60_000);
        StopAll();
        var last = Recover(victim, victim.Disk.CrashClone(0), Group).Last;
        Corrupt(victim, Group, entries[0]);
        victim.Start();
        List<MemoryFileSystem> crashed = [];
        victim.Disk.BeforeOperation = operation =>
        {
            if (operation.Kind != FileOperationKind.Read) crashed.Add(victim.Disk.CrashClone((ulong)crashed.Count));
        };

        Nodes[0].Start();
        _cluster.RunUntil(() => victim.Node.RunsReplica(Group), Limit);
        victim.Disk.BeforeOperation = null;
        crashed.Add(victim.Disk.CrashClone(0));

        var logs = crashed.ConvertAll(disk => Recover(victim, disk, Group));
        Assert.All(logs, log => Assert.Equal((last, false), (log.Last, log.IsEndUnknown)));
        Assert.Equal((true, false), (logs[0].HasGap, logs[^1].HasGap));
    }

    [Theory, InlineData(true), InlineData(false)]
    public void Replicas_below_the_disk_reserve_keep_and_repair_their_logs(bool isInNewestSegment)
    {
        StartCluster();
        var first = Put(count: 5);
        Put(count: 260);
        var entries = isInNewestSegment ? Put(count: 5) : first;
        StopAll();
        Corrupt(Nodes[0], Group, entries[0]);
        Corrupt(Nodes[1], Group, entries[3]);

        StartBelowReserve(Nodes[0]);
        _cluster.RunFor(TimeSpan.FromSeconds(8));
        StartBelowReserve(Nodes[1]);

        _cluster.RunUntil(() => _cluster.LeaderOf(Group) is not null, Limit);
        Assert.All(_cluster.Up, node => Assert.True(node.Node.RunsReplica(Group)));
    }

    [Fact]
    public void Other_writes_cost_a_log_its_entries_only_after_its_fetch_has_stalled()
    {
        StartCluster();
        Put(count: 20, bytes: 60_000);
        var (victim, lost) = (Nodes[2], Put(count: 3)[0]);
        StopAll();
        foreach (var node in Nodes) Corrupt(node, Group, lost);
        foreach (var node in Nodes.Take(2)) node.Start();
        _cluster.WaitForLeaderOf(GroupId.Meta);

        StartBelowReserve(victim);
        for (var i = 0; i < 150; i++) _cluster.OpenSession(GroupId.Meta);

        Assert.False(Recover(victim, victim.Disk.CrashClone(0), Group).IsEndUnknown);
        _cluster.RunFor(TimeSpan.FromSeconds(8));
        Assert.True(Recover(victim, victim.Disk.CrashClone(0), Group).IsEndUnknown);
    }

    [Fact]
    public void A_node_whose_checkpoint_covers_its_hole_keeps_the_later_entries_until_the_group_has_a_leader()
    {
        StartCluster();
        var (covered, lacking, entries) = (Nodes[0], Nodes[1], Put(count: 6));
        Stop(covered);
        var hole = BatchesOf(covered, (Group, entries[0]));
        covered.Start();
        _cluster.WaitUntilConverged(Group);
        covered.RequestCheckpoints();
        _cluster.RunFor(TimeSpan.FromSeconds(1));
        StopAll();
        Corrupt(covered, hole);
        Corrupt(lacking, Group, entries[3]);

        covered.Start();
        _cluster.RunFor(TimeSpan.FromSeconds(3));

        Assert.True(covered.Node.RunsReplica(Group));
        Assert.Equal(entries[1], Recover(covered, covered.Disk.CrashClone(0), Group).CompactedIndex);
        lacking.Start();
        _cluster.RunUntil(() => lacking.Node.RunsReplica(Group), Limit);
        Nodes[2].Start();
        AssertHealed(Group);
    }

    [Fact]
    public void An_outdated_replica_is_rebuilt_without_starting_after_its_fetch()
    {
        StartCluster();
        var (victim, lost, old) = (Nodes[2], Put(count: 3)[0], ReplicaIds(Group)[2]);
        StopAll();
        Corrupt(victim, Group, lost);
        victim.Start();
        victim.Node.Outdated.ReportRollback(victim.Node.Map!.LastReplica, "a test");

        Nodes[0].Start();
        _cluster.RunFor(TimeSpan.FromSeconds(2));

        Assert.Contains("rolled back", _cluster.StatusOf(victim, Group).StoppedReason, StringComparison.Ordinal);
        Assert.Null(victim.Node.View.FindApplier(Group));
        Nodes[1].Start();
        _cluster.RunUntil(() => victim.Node.RunsReplica(Group), Limit);
        Assert.NotEqual(old, ReplicaIds(Group)[2]);
    }

    private static void StartBelowReserve(VirtualNode node)
    {
        node.Configure = options => options with { DiskReserveBytes = VirtualNode.DiskBytes };
        node.Start();
    }

    private void StartCluster(Func<NodeOptions, NodeOptions>? configure = null)
    {
        _cluster = VirtualCluster.Started(1, 3, options => (configure?.Invoke(options) ?? options) with
        {
            DataGroups = 1,
        });
        foreach (var node in Nodes) _walIds[node] = node.Node.Identity.WalId;
    }

    /// <summary>Writes new keys, each in a batch of its own, and returns their entries.</summary>
    private List<LogIndex> Put(int count, int bytes = 1)
    {
        List<LogIndex> entries = [];
        for (var i = 0; i < count; i++)
        {
            var (key, value) = ($"key{_written.Count}", $"{_written.Count}".PadRight(bytes));
            _cluster.PutUntilAcknowledged(key, value);
            _written[key] = value;
            entries.Add(_cluster.StatusOf(_cluster.WaitForLeaderOf(Group), Group).Last);
            _cluster.RunFor(TimeSpan.FromMilliseconds(3));
        }

        _cluster.RunFor(Moment);
        return entries;
    }

    private LogIndex OpenMetaSession()
    {
        var entry = _cluster.OpenSession(GroupId.Meta);
        _cluster.RunFor(Moment);
        return entry;
    }

    private List<ReplicaId> ReplicaIds(GroupId group) =>
        [.. Nodes.Select(node => _cluster.StatusOf(node, group).Replica)];

    /// <summary>The repaired logs must also outlive the corrupt segments.</summary>
    private void AssertHealed(GroupId group)
    {
        _cluster.RunUntil(() => Nodes.All(node => node.Node.RunsReplica(group)), Limit);
        _cluster.WaitUntilReady();
        _cluster.RunFor(TimeSpan.FromSeconds(5));
        StopAll();
        foreach (var node in Nodes) node.Start();

        Assert.DoesNotContain(Nodes, node => node.Node.HasSalvagedWal);
        _cluster.WaitUntilReady();
        _cluster.WaitUntilConverged(group);
        Assert.All(_written, pair => Assert.Equal(pair.Value, _cluster.Get(pair.Key)));
    }

    private void StopAll()
    {
        foreach (var node in _cluster.Up.ToList()) Stop(node);
    }

    private void Stop(VirtualNode node)
    {
        _cluster.Run(node.Node.StopAsync(TimeSpan.FromSeconds(1)));
        node.Stopped();
    }

    private void Corrupt(VirtualNode node, GroupId group, LogIndex index) => Corrupt(node, (group, index));

    /// <summary>Flips a bit in each batch that added one of the entries to the node's logs.</summary>
    private void Corrupt(VirtualNode node, params (GroupId Group, LogIndex Index)[] entries) =>
        Corrupt(node, BatchesOf(node, entries));

    private List<ulong> BatchesOf(VirtualNode node, params (GroupId Group, LogIndex Index)[] entries)
    {
        var stored = StoredLogs.TryRead(_cluster, node, _walIds[node])!.Needed
            .ToDictionary(entry => (entry.Group, entry.Index), entry => entry.LastBatch);
        return [.. entries.Select(entry => stored[entry])];
    }

    private void Corrupt(VirtualNode node, List<ulong> batches)
    {
        using var buffer = new ReadBuffer();
        foreach (var segment in SegmentFile.OpenAll(node.Disk, WalOf(node)))
        {
            using var file = segment;
            foreach (var (header, offset) in SegmentScan.Read(file.File, file.Number, _walIds[node], buffer).Batches)
                if (batches.Contains(header.Sequence)) node.Disk.FlipBit(file.File.Path, (offset + 70) * 8);
        }
    }

    private WalGroupRecovery Recover(VirtualNode node, IFileSystem disk, GroupId group)
    {
        var options = new WalOptions { Directory = WalOf(node), SegmentBytes = 1 << 20 };
        using var wal = Open();
        return wal.TakeRecovered().Single(log => log.Group == group);

        Wal Open()
        {
            try
            {
                return Wal.Open(disk, options, _walIds[node], NullLogger.Instance);
            }
            catch (WalCorruptionException corruption)
            {
                return Wal.Salvage(disk, options, _walIds[node], NullLogger.Instance, corruption);
            }
        }
    }

    private static string WalOf(VirtualNode node) => $"/data/{node.Id}/wal";
}
