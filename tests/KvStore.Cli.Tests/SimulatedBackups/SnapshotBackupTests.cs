using Grpc.Core;
using KvStore.Backup;
using KvStore.Backup.Full;
using KvStore.Backup.Restores;
using KvStore.Client;
using KvStore.Node.Calls;
using KvStore.StateMachine.Leases;
using KvStore.StateMachine.Protos.Commands;
using static KvStore.Cli.Tests.SimulatedBackups.BackupScene;

namespace KvStore.Cli.Tests.SimulatedBackups;

/// <summary>
/// Tests that a full backup reads one consistent snapshot. The cluster keeps only two revisions of history unless a
/// retention hold protects more.
/// </summary>
public sealed class SnapshotBackupTests
{
    [Scenario]
    public void A_node_that_is_cut_off_does_not_deny_a_new_keyspace()
    {
        using var scene = new BackupScene(1, nodes: 3);
        var (connection, cutOff) = (scene.Cluster.Connection, scene.World.Nodes[2].Id);
        scene.World.Network.Isolate(cutOff, scene.World.Nodes.Select(node => node.Id).Except([cutOff]));
        scene.Pass(5);
        scene.Cluster.Call(client => client.Keyspaces.CreateAsync("new"));

        Assert.Equal(StatusCode.Unavailable, FailureAt(cutOff, "new"));
        Assert.Equal(StatusCode.NotFound, FailureAt(scene.World.Nodes[0].Id, "missing"));

        StatusCode FailureAt(Raft.NodeId node, string keyspace) => Assert.Throws<RpcException>(() => connection.Run(
            () => new Protocol.V1.Backup.BackupClient(connection.ChannelTo(node))
                .SnapshotAsync(new() { Keyspace = keyspace }).ResponseAsync)).StatusCode;
    }

    [Scenario]
    public void A_former_leader_does_not_deny_a_new_keyspace_to_a_forwarded_change()
    {
        using var scene = new BackupScene(1, nodes: 3);
        var (connection, cutOff) = (scene.Cluster.Connection, scene.World.Nodes[2].Id);
        scene.World.Network.Isolate(cutOff, scene.World.Nodes.Select(node => node.Id).Except([cutOff]));
        scene.Pass(5);
        scene.Cluster.Call(client => client.Keyspaces.CreateAsync("new"));
        var (channel, forwarded) = (connection.ChannelTo(cutOff), new Metadata { { "kvstore-forwarded", "1" } });

        AssertUnavailable(() =>
            new Protocol.V1.Keyspaces.KeyspacesClient(channel).DropAsync(new() { Name = "new" }, forwarded));
        AssertUnavailable(() => new Protocol.V1.Ranges.RangesClient(channel)
            .SplitAsync(new() { Keyspace = "new", Key = Google.Protobuf.ByteString.CopyFromUtf8("k") }, forwarded));

        void AssertUnavailable<T>(Func<AsyncUnaryCall<T>> call) => Assert.Equal(StatusCode.Unavailable,
            Assert.Throws<RpcException>(() => connection.Run(() => call().ResponseAsync)).StatusCode);
    }

    [Scenario]
    public void A_group_whose_lease_table_is_full_is_saved_with_its_newest_lease_id()
    {
        using var scene = new BackupScene(1);
        var leases = Array.ConvertAll(["a", "h"],
            key => Done(scene.Cluster.GrantAsync(TimeSpan.FromMinutes(10), "default", key, default)));
        scene.Cluster.AreLeaseTablesFull = true;

        Assert.Equivalent(leases.Select(lease => lease.Value),
            Done(scene.CreateAsync(scene.Cluster)).Manifest.KnownLeases.Select(lease => lease.Value));
    }

    [Scenario]
    public void Writes_during_the_backup_are_in_no_range_and_its_hold_ends_with_it()
    {
        using var scene = NewScene();
        var round = 0;
        scene.Cluster.BeforeReadingSnapshot = _ => Overwrite(scene, $"{++round}");
        var backup = Done(scene.CreateAsync(scene.Cluster));
        Assert.Equal(["first", "first"], Restore(scene));
        Assert.Empty(scene.Told);
        scene.Pass(1);
        Assert.True(CompactRevision(scene) > backup.Manifest.Ranges[0].Revision);
    }

    [Scenario]
    public void An_interrupted_backup_resumes_at_its_snapshot()
    {
        using var scene = NewScene();
        Interrupt(scene);
        Overwrite(scene, "second");
        Done(scene.CreateAsync(scene.Cluster));
        Assert.Equal(["first", "first"], Restore(scene));
    }

    [Scenario(IsLong = true)]
    public void The_hold_of_an_interrupted_backup_expires_and_all_ranges_are_then_read_again()
    {
        using var scene = NewScene();
        Interrupt(scene);
        Overwrite(scene, "second");
        var held = CompactRevision(scene);
        scene.World.RunFor(FullBackupWriter.HoldTimeToLive - TimeSpan.FromSeconds(10));
        Assert.Equal(held, CompactRevision(scene));
        scene.Pass(11);
        Assert.True(CompactRevision(scene) > held);
        Done(scene.CreateAsync(scene.Cluster));
        Assert.Contains("all keys are read from a new one", Assert.Single(scene.Told), StringComparison.Ordinal);
        Assert.Equal(["second", "second"], Restore(scene));
    }

    [Scenario]
    public void A_backup_has_the_keyspaces_that_the_map_of_a_lagging_node_lacks()
    {
        using var scene = NewScene();
        var map = Done(scene.Cluster.MapAsync(default));
        scene.Cluster.OutdatedMap = map with
        {
            Revision = 0, Ranges = [.. map.Ranges.Where(range => range.Keyspace != "default")],
            Keyspaces = [.. map.Keyspaces.Where(keyspace => keyspace.Name != "default")],
        };
        Assert.Contains("default", Done(scene.CreateAsync(scene.Cluster)).Manifest.Keyspaces);
    }

    [Scenario]
    public void A_backup_that_loses_every_snapshot_fails_with_the_remedy()
    {
        using var scene = NewScene(heldBytesMax: 1);
        scene.Cluster.BeforeReadingSnapshot = _ => Overwrite(scene, "again");
        var error = Assert.Throws<KvBackupException>(() => Done(scene.CreateAsync(scene.Cluster)));
        Assert.Contains("BackupHistoryMebibytesMax", error.Message, StringComparison.Ordinal);
    }

    [Scenario(false)]
    [Scenario(true)]
    public void A_key_that_moves_to_another_lease_is_kept_although_its_old_lease_is_revoked(bool beforeLeasesAreRead)
    {
        using var scene = NewScene();
        var old = PutWithNewLease("first");
        if (beforeLeasesAreRead) scene.Cluster.BeforeListingLeases = Move;
        else
            scene.Cluster.BeforeReadingSnapshot = range =>
            {
                if (range.Keys.Start == "t") Move();
            };
        Done(scene.CreateAsync(scene.Cluster));
        Assert.Equal(["first", "first"], Restore(scene));

        KvLeaseId PutWithNewLease(string value)
        {
            var lease = Done(scene.Cluster.GrantAsync(TimeSpan.FromHours(1), "default", "b/kept", default));
            Done(scene.Cluster.PutAsync("default", "b/kept", value, new KvWriteOptions { Lease = lease }, default));
            return lease;
        }

        void Move()
        {
            PutWithNewLease("second");
            var revoke = new GroupCommand { RevokeLease = new RevokeLease { Lease = old.Value } };
            scene.World.Nodes[0].Node.Writes.Propose(new LeaseId(old.Value).Owner, revoke, scene.World.SoonEnough,
                CallRetry.UntilAnswered, static (_, _, _) => { });
            scene.Pass(1);
            Assert.Null(Done(scene.Cluster.FindLeaseAsync(old, default)));
        }
    }

    [Scenario]
    public void A_slow_download_does_not_hold_up_the_other_ranges()
    {
        using var scene = new BackupScene(1);
        var ranges = scene.Cluster.Ranges.FindAll(range => range.Keyspace == "default");
        foreach (var range in ranges)
            Done(scene.Cluster.PutAsync("default", (byte[])[.. range.Keys.Start.Span, 1], "value", null, default));
        Done(scene.CreateAsync(scene.Cluster));
        using var target = scene.NewCluster();
        var source = scene.Source(at: null);
        var slow = source.Full.Files.First(file => file.Range == ranges[0].Id).Name;
        scene.Storage.Reading = (name, _) =>
            name.EndsWith(slow, StringComparison.Ordinal) ? new TaskCompletionSource().Task : Task.CompletedTask;

        var restore =
            new Restorer(target, RestoreTarget.WholeCluster, scene, scene.Notices).RunAsync(source, null, default);

        Assert.False(restore.IsCompleted);
        Assert.True(ranges.Count > 1);
        Assert.Equal(ranges.Count - 1, target.Entries("default").Count(entry => entry.ValueText == "value"));
    }

    private static BackupScene NewScene(long heldBytesMax = 1 << 30)
    {
        var scene = new BackupScene(1, heldBytesMax: heldBytesMax);
        scene.Options = scene.Options with { FullBackup = new KvBackupOptions { Parallelism = 1 } };
        Overwrite(scene, "first");
        return scene;
    }

    /// <summary>
    /// Overwrites a key in the first and in the last range often enough to make their history due for compaction.
    /// </summary>
    private static void Overwrite(BackupScene scene, string value)
    {
        for (var i = 0; i < 5; i++)
            foreach (var key in (string[])["b/kept", "z/kept"])
                Done(scene.Cluster.PutAsync("default", key, value, null, default));
        scene.Pass(0.2);
    }

    private static void Interrupt(BackupScene scene)
    {
        scene.Cluster.BeforeReadingSnapshot = range =>
        {
            if (range.Keys.Start == "t") throw new IOException("killed");
        };
        Assert.Throws<IOException>(() => Done(scene.CreateAsync(scene.Cluster)));
        scene.Cluster.BeforeReadingSnapshot = null;
    }

    private static ulong CompactRevision(BackupScene scene) =>
        scene.World.Nodes[0].Node.CompactRevisionOf(scene.World.RangeOf("b/kept").Id)!.Value.Value;

    private static List<string> Restore(BackupScene scene)
    {
        using var target = scene.NewCluster();
        Done(scene.RestoreAsync(target, at: null));
        return [.. target.Entries("default").Where(entry => entry.KeyText.EndsWith("/kept", StringComparison.Ordinal))
            .Select(entry => entry.ValueText)];
    }

    private sealed class Once(Action? action) : IProgress<KvBackupProgress>
    {
        public void Report(KvBackupProgress value) => Interlocked.Exchange(ref action, null)?.Invoke();
    }
}
