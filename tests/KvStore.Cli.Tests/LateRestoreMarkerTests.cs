using KvStore.Backup;
using KvStore.Backup.Clusters;
using KvStore.Backup.Progress;
using KvStore.Backup.Restores;
using KvStore.Backup.Storage;
using KvStore.Client;

namespace KvStore.Cli.Tests;

/// <summary>The marker of a killed restore can be applied after the next run has looked for it.</summary>
public sealed class LateRestoreMarkerTests : IAsyncLifetime
{
    private static readonly Notices Silent = new(static _ => { }, static warning => Assert.Fail(warning));

    private readonly string _backups = Directory.CreateTempSubdirectory("kvstore-marker-").FullName;
    private TwoSites _sites = null!;
    private KvClient _client = null!;
    private ConnectedCluster _real = null!;
    private RestoreSource _source = null!;

    public async Task InitializeAsync()
    {
        _sites = await TwoSites.StartAsync();
        await TwoSites.RunAsync(_sites.A, "backup", "create", _backups);
        _client = await _sites.B.ConnectAsync();
        _real = new ConnectedCluster(_client);

        using var storage = new DirectoryStorage(_backups);
        _source = await RestoreSourceSelector
            .SelectAsync(storage, RestoreTarget.WholeCluster, null, null, DateTimeOffset.UtcNow, Silent, default);
    }

    public async Task DisposeAsync()
    {
        await _client.DisposeAsync();
        await _sites.DisposeAsync();
        Directory.Delete(_backups, recursive: true);
    }

    [Theory]
    [InlineData(nameof(IBackupCluster.CountAsync))]
    [InlineData(nameof(IBackupCluster.PrepareRestoreAsync))]
    [InlineData(nameof(IBackupCluster.TryCreateSinceAsync))]
    public async Task The_next_run_resumes(string appliedBefore)
    {
        var next = Marker(Interrupted(appliedBefore, () => Marker(_real).BeginAsync(_source, default)));

        await next.BeginAsync(_source, default);

        Assert.True(next.IsResumed);
    }

    [Fact]
    public async Task A_marker_that_arrives_after_the_next_run_has_finished_permits_no_restore_over_live_data()
    {
        var delayed = Marker(Interrupted(nameof(IBackupCluster.TryCreateSinceAsync), async () =>
        {
            await RestoreAsync();
            await _client.PutAsync("live", "1");
        }));

        await Record.ExceptionAsync(() => delayed.BeginAsync(_source, default));

        var refusal = await Assert.ThrowsAsync<KvBackupException>(RestoreAsync);
        Assert.Contains("the cluster is not empty", refusal.Message);
    }

    [Fact]
    public async Task A_late_end_of_the_keys_does_not_bring_the_marker_back()
    {
        var delayed = Marker(_real);
        await delayed.BeginAsync(_source, default);
        await RestoreAsync();

        await delayed.EndKeysAsync(written: 0, expired: 0, fence: null, default);

        Assert.Null(await _real.GetAsync("system", "restore", default));
    }

    private static RestoreMarker Marker(IBackupCluster cluster) => new(cluster, RestoreTarget.WholeCluster, Silent);

    private async Task RestoreAsync()
    {
        var marker = Marker(_real);
        await marker.BeginAsync(_source, default);
        await marker.EndAsync(fence: null, default);
    }

    private IBackupCluster Interrupted(string method, Func<Task> interruption) =>
        InterruptedCluster.Of(_real, method, interruption);
}
