using KvStore.Backup.Concurrency;
using KvStore.Backup.Restores;
using static KvStore.Cli.Tests.SimulatedBackups.BackupScene;

namespace KvStore.Cli.Tests.SimulatedBackups;

/// <summary>A restore reads a bounded number of files at the same time.</summary>
public sealed class ParallelRestoreTests
{
    [Fact]
    public void A_slow_download_does_not_hold_up_the_other_ranges()
    {
        using var scene = new BackupScene(1);
        var ranges = scene.Cluster.Ranges.FindAll(range => range.Keyspace == "default");
        foreach (var range in ranges)
            Done(scene.Cluster.PutAsync("default", (byte[])[.. range.Keys.Start.Span, 1], "value", null, default));
        Done(scene.CreateAsync(scene.Cluster));
        using var world = scene.NewCluster();
        var (target, source) = (new SimulatedCluster(world, scene.Life), scene.Source(at: null));
        var slow = source.Full.Files.First(file => file.Range == ranges[0].Id).Name;
        scene.Storage.Reading = (name, _) =>
            name.EndsWith(slow, StringComparison.Ordinal) ? new TaskCompletionSource().Task : Task.CompletedTask;

        var restore =
            new Restorer(target, RestoreTarget.WholeCluster, scene, scene.Notices).RunAsync(source, null, default);

        Assert.False(restore.IsCompleted);
        Assert.True(ranges.Count > 1);
        Assert.Equal(ranges.Count - 1, target.Entries("default").Count(entry => entry.ValueText == "value"));
    }

    [Fact]
    public async Task A_failure_cancels_the_running_files_and_starts_no_others()
    {
        var (first, started) = (new TaskCompletionSource(), new List<Task>());
        var loop = ParallelLoop.RunAsync(Enumerable.Range(0, 10), workers: 3, (item, token) =>
        {
            started.Add(item == 0 ? first.Task : Task.Delay(Timeout.InfiniteTimeSpan, token));
            return started[^1];
        }, CancellationToken.None);

        first.SetException(new IOException("the download failed"));

        await Assert.ThrowsAsync<IOException>(() => loop);
        Assert.Equal([false, true, true], started.Select(task => task.IsCanceled));
    }

    [Fact]
    public async Task The_error_of_an_aborted_download_does_not_hide_the_first_failure()
    {
        var aborted = new TaskCompletionSource();

        await Assert.ThrowsAsync<InvalidDataException>(() => ParallelLoop.RunAsync([0, 1], workers: 2, (item, token) =>
        {
            if (item == 1) throw new InvalidDataException("the file is corrupt");
            token.Register(() => aborted.SetException(new IOException("the connection was closed")));
            return aborted.Task;
        }, CancellationToken.None));
    }
}
