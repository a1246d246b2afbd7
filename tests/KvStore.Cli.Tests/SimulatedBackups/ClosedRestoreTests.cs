using KvStore.Backup;
using KvStore.Client;
using KvStore.Client.Indexes;
using KvStore.Client.Transactions;
using static KvStore.Cli.Tests.SimulatedBackups.BackupScene;

namespace KvStore.Cli.Tests.SimulatedBackups;

/// <summary>A whole cluster refuses the writes of clients until its restore has finished or is abandoned.</summary>
public sealed class ClosedRestoreTests : IDisposable
{
    private const string Ada = """{"name":"ada"}""", Bob = """{"name":"bob"}""";

    private readonly BackupScene _scene = new(1);
    private readonly SteppedCluster _target;

    public ClosedRestoreTests()
    {
        _scene.Cluster.Call(async client =>
        {
            await client.PutAsync("user/1", Ada);
            await client.PutAsync("user/2", Bob);
        });
        Done(_scene.CreateAsync(_scene.Cluster));
        _target = _scene.NewCluster();
    }

    public void Dispose()
    {
        _target.Dispose();
        _scene.Dispose();
    }

    [Scenario]
    public void Every_kind_of_write_is_refused_with_the_remedy()
    {
        _target.Call(client => client.Keyspaces.CreateAsync("own"));
        _target.Call(client => client.Cluster.SplitRangeAsync("m/"));
        KillRestore();

        AssertRefused(async client => await client.PutAsync("a", ""));
        AssertRefused(async client => await client.DeleteAsync(KvRange.Prefix("user/")));
        AssertRefused(client => client.LoadAsync([new("a/1", ""), new("a/2", "")]));
        AssertRefused(async client => await client.Transaction()
            .Then(KvOperation.Put("a", ""), KvOperation.Delete("user/1")).AcrossRanges().CommitAsync());
        AssertRefused(async client =>
        {
            await using var held = await client.Locks.AcquireAsync("other");
            await client.PutAsync("a", "", new KvWriteOptions { Fence = held.Fence });
        });
        AssertRefused(async client => await client.Keyspace("own").PutAsync("a", ""));
        AssertRefused(client => client.Keyspaces.DropAsync("own"));
    }

    [Scenario]
    public void The_restore_and_index_builds_write_across_groups()
    {
        // The entries are in the group of user/1, so user/2 and user/3 need a coordinator.
        _target.Call(client => client.Cluster.SpreadPrefixAsync("user/"));
        _target.Call(client => client.Cluster.SplitRangeAsync("user/2"));
        KillRestore();
        _target.Call(client => client.Indexes.CreateAsync(new("user/", "before", new KvIndexField("/name"))));
        _target.BeforeLoading = () => _target.BeforeSettingRole = BeforeOpening;

        Restore();

        foreach (var index in (string[])["before", "after"])
            _target.Call(async client => Assert.Equal(2, await client.Indexes.CountAsync("user/", index)));

        void BeforeOpening()
        {
            _target.Call(client => client.Indexes.CreateAsync(new("user/", "after", new KvIndexField("/name"))));
            AssertRefused(async client => await client.PutAsync("user/3", Ada));
        }
    }

    [Scenario]
    public void An_abandoned_restore_opens_the_cluster_and_cannot_be_resumed()
    {
        KillRestore();

        _target.Call(client => new KvStandby(client).ReopenAsync());

        _target.Call(async client => await client.PutAsync("a", ""));
        var refusal = Assert.Throws<KvBackupException>(Restore);
        Assert.Contains("the cluster is not empty", refusal.Message, StringComparison.Ordinal);
        Assert.False(Done(_target.Role.GetRoleAsync()).IsRestoring);
    }

    [Scenario]
    public void A_paused_run_does_not_close_a_cluster_that_another_run_has_restored()
    {
        _target.BeforeSettingRole = () =>
        {
            _target.BeforeSettingRole = null;
            Restore();
        };

        Assert.Throws<KvBackupException>(Restore);

        _target.Call(async client => await client.PutAsync("a", ""));
    }

    private KvRestoreResult Restore() => Done(_scene.RestoreAsync(_target, at: null));

    private void KillRestore()
    {
        _target.BeforeLoading = () => throw new IOException("killed");
        Assert.Throws<IOException>(Restore);
        _target.BeforeLoading = null;
    }

    private void AssertRefused(Func<KvClient, Task> write)
    {
        var refusal = Assert.Throws<KvPreconditionFailedException>(() => _target.Call(write));

        Assert.Equal(KvErrorReason.Standby, refusal.Reason);
        Assert.Contains("kvctl restore", refusal.Message, StringComparison.Ordinal);
    }
}
