using KvStore.Backup.Restores;
using KvStore.Client;
using KvStore.Client.Recipes;
using static KvStore.Cli.Tests.SimulatedBackups.BackupScene;

namespace KvStore.Cli.Tests.SimulatedBackups;

/// <summary>Clients enqueue jobs while their queue is being restored.</summary>
public sealed class QueueRestoreTests : IDisposable
{
    private const int Saved = 20;
    private const string Started = "queue/q/jobs/00000000000000000009";

    private readonly BackupScene _scene = new(1);
    private readonly SteppedCluster _cluster;
    private readonly List<string> _payloads = [];

    public QueueRestoreTests()
    {
        _cluster = _scene.NewCluster();
        for (var job = 1; job <= Saved; job++) Enqueue($"saved {job}");
        _cluster.Call(async client => await client.PutAsync(Started, "saved 9", new KvWriteOptions { Version = 3 }));
        Done(_scene.CreateAsync(_cluster));
        _cluster.Call(async client => await client.DeleteAsync(KvRange.Prefix("queue/")));
    }

    public void Dispose()
    {
        _cluster.Dispose();
        _scene.Dispose();
    }

    [Scenario]
    public void A_job_that_a_worker_completes_during_the_restore_does_not_return()
    {
        _cluster.AfterCreating = () => _cluster.Call(async client =>
        {
            if (await client.GetAsync(Started) is null) return;
            _cluster.AfterCreating = null;
            await client.DeleteAsync(Started);
        });

        Restore();

        var jobs = _cluster.Entries("default").FindAll(entry => entry.Key.Span.StartsWith("queue/q/jobs/"u8));
        Assert.Equal(_payloads.Where(payload => payload != "saved 9"), jobs.Select(job => job.ValueText));
    }

    [Scenario]
    public void New_and_saved_jobs_both_survive_a_restore()
    {
        EnqueueBeforeFirstWrite("new", "saved 2");

        Restore();

        Assert.Equal(2, _scene.Told.Count(warning => warning.Contains("-restored'", StringComparison.Ordinal)));
        AssertQueue();
    }

    [Scenario]
    public void A_resumed_restore_adds_no_job_twice()
    {
        EnqueueBeforeFirstWrite("new");

        // With recorded progress, the third run has only a few jobs left.
        foreach (var steps in (int[])[3, 14, 5])
        {
            _scene.Life.FailAfter(steps, new IOException("killed"));
            Assert.Throws<IOException>(Restore);
            _scene.Life.Revive();
        }

        Restore();

        AssertQueue();
    }

    private void AssertQueue()
    {
        Assert.Equal($"{Saved + 1:D20}", Enqueue("later"));
        var jobs = _cluster.Entries("default").FindAll(entry => entry.Key.Span.StartsWith("queue/q/jobs/"u8));
        Assert.Equal(_payloads.Order(StringComparer.Ordinal),
            jobs.Select(job => job.ValueText).Order(StringComparer.Ordinal));
        Assert.Equal(3UL, jobs.Single(job => job.KeyText == Started).Version);
    }

    private string Enqueue(string payload)
    {
        _payloads.Add(payload);
        var client = _cluster.Connection.Client;
        var queue = new KvWorkQueue(client, "q");
        return _cluster.Connection.Run(() => client.RunAsync(tx => queue.EnqueueAsync(tx, payload)));
    }

    private void EnqueueBeforeFirstWrite(params string[] payloads) => _cluster.BeforeLoading = () =>
    {
        _cluster.BeforeLoading = null;
        foreach (var payload in payloads) Enqueue(payload);
    };

    private void Restore() =>
        Done(new Restorer(_cluster, new RestoreTarget("default", "queue/", "default", "queue/"), _scene, _scene.Notices)
            .RunAsync(_scene.Source(at: null), null, default));
}
