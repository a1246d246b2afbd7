using KvStore.Backup.Concurrency;

namespace KvStore.Cli.Tests.SimulatedBackups;

/// <summary>A restore reads a bounded number of files at the same time.</summary>
public sealed class ParallelRestoreTests
{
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
