using KvStore.Backup;
using KvStore.Backup.Clusters;
using KvStore.Backup.Progress;
using KvStore.Backup.Restores;
using KvStore.Backup.Storage;
using KvStore.Client;

namespace KvStore.Cli.Tests;

/// <summary>A write of a killed restore can reach the cluster after the next run has finished.</summary>
public sealed class LateRestoreWriteTests : IAsyncLifetime
{
    private const string Job = "queue/mail/jobs/00000000000000000001";
    private static readonly Notices Silent = new(static _ => { }, static warning => Assert.Fail(warning));

    private readonly string _backups = Directory.CreateTempSubdirectory("kvstore-late-").FullName;
    private TwoSites _sites = null!;

    public async Task InitializeAsync() => _sites = await TwoSites.StartAsync();

    public async Task DisposeAsync()
    {
        await _sites.DisposeAsync();
        Directory.Delete(_backups, recursive: true);
    }

    [Theory]
    [InlineData(true, nameof(IBackupCluster.LoadAsync), "a")]
    [InlineData(true, nameof(IBackupCluster.LoadAsync), "a/1", "a/2")]
    [InlineData(true, nameof(IBackupCluster.PutAsync), "leased")]
    [InlineData(false, nameof(IBackupCluster.TryCreateAllAsync), "a", "z")]
    [InlineData(false, nameof(IBackupCluster.TryCreateAllAsync), Job)]
    public async Task A_late_write_does_not_undo_a_deletion(bool isWholeCluster, string write, params string[] keys)
    {
        await BackUpAsync(keys);
        await using var client = await _sites.B.ConnectAsync();
        var real = new ConnectedCluster(client);
        var target = isWholeCluster ? RestoreTarget.WholeCluster : new("default", "", "default", "");
        var delayed = InterruptedCluster.Of(real, write, async () =>
        {
            await RestoreAsync(real, target);
            Assert.Equal(keys.Length, await client.CountAsync(KvRange.All));
            foreach (var key in keys) await client.DeleteAsync(key);
        });

        var failure = await Record.ExceptionAsync(() => RestoreAsync(delayed, target));

        Assert.Equal(0, await client.CountAsync(KvRange.All));
        Assert.Contains("has lost its lock", Assert.IsType<KvBackupException>(failure).Message);
        Assert.Empty(await client.Locks.ListAsync().Where(held => held.Holder is not null).ToListAsync());
    }

    [Theory]
    [InlineData("newer", "the cluster is not empty")]
    [InlineData(null, "another run has finished")]
    public async Task A_run_that_pauses_before_it_takes_the_lock_does_not_restore_again(string? value, string error)
    {
        await BackUpAsync(["a"]);
        await using var client = await _sites.B.ConnectAsync();
        var real = new ConnectedCluster(client);
        var paused = InterruptedCluster.Of(real, nameof(IBackupCluster.TakeOverLockAsync), async () =>
        {
            await RestoreAsync(real, RestoreTarget.WholeCluster);
            if (value is null) await client.DeleteAsync("a");
            else await client.PutAsync("a", value);
        });

        var failure = await Record.ExceptionAsync(() => RestoreAsync(paused, RestoreTarget.WholeCluster));

        Assert.Equal(value, await client.GetStringAsync("a"));
        Assert.Contains(error, Assert.IsType<KvBackupException>(failure).Message);
    }

    [Fact]
    public async Task A_paused_run_writes_no_keys_if_another_run_has_only_the_users_left()
    {
        await BackUpAsync(["a"]);
        await using var client = await _sites.B.ConnectAsync();
        var real = new ConnectedCluster(client);
        var paused = InterruptedCluster.Of(real, nameof(IBackupCluster.TakeOverLockAsync), async () =>
        {
            var marker = await real.GetAsync("system", "restore", default);
            await real.PutAsync("system", "restore", $"{marker} written 1", null, default);
            await client.PutAsync("a", "newer");
        });

        await RestoreAsync(paused, RestoreTarget.WholeCluster);

        Assert.Equal("newer", await client.GetStringAsync("a"));
    }

    [Fact]
    public async Task A_run_does_not_report_success_while_another_run_may_still_write()
    {
        await BackUpAsync(["a"]);
        await using var client = await _sites.B.ConnectAsync();
        var real = new ConnectedCluster(client);
        var other = new RestoreLock(real, RestoreTarget.WholeCluster, Silent);
        var first = InterruptedCluster.Of(real, nameof(IBackupCluster.DeleteAsync), () => other.TakeOverAsync(default));

        var failure =
            await Assert.ThrowsAsync<KvBackupException>(() => RestoreAsync(first, RestoreTarget.WholeCluster));

        Assert.Contains("has lost its lock", failure.Message);
        Assert.NotNull(await real.GetAsync("system", "restore", default));
    }

    private async Task BackUpAsync(string[] keys)
    {
        await using var client = await _sites.A.ConnectAsync();
        var lease = await client.Leases.GrantUnattendedAsync(TimeSpan.FromHours(1));
        foreach (var key in keys)
            await client.PutAsync(key, "saved", new KvWriteOptions { Lease = key == "leased" ? lease : default });

        await TwoSites.RunAsync(_sites.A, "backup", "create", _backups);
    }

    private async Task RestoreAsync(IBackupCluster cluster, RestoreTarget target)
    {
        using var storage = new DirectoryStorage(_backups);
        var source = await RestoreSourceSelector
            .SelectAsync(storage, target, null, null, DateTimeOffset.UtcNow, Silent, default);

        await new Restorer(cluster, target, TimeProvider.System, Silent).RunAsync(source, null, default);
    }
}
