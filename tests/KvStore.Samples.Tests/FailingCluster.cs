using KvStore.Client;
using KvStore.Testing;

namespace KvStore.Samples.Tests;

/// <summary>Three real nodes, one of which is killed while a test's callers are working.</summary>
public sealed class FailingCluster : IAsyncLifetime
{
    private const int Callers = 4, StepsPerPhase = 16;
    private KvTestCluster _cluster = null!;

    public KvClient Client => _cluster.Client;

    public string ConnectionString => _cluster.ConnectionString;

    public async Task InitializeAsync() => _cluster = await KvTestCluster.StartAsync(nodes: 3);

    public async Task DisposeAsync() => await _cluster.DisposeAsync();

    /// <summary>
    /// Runs steps from several callers before the key's leader is killed, while it is down, and after its restart.
    /// </summary>
    /// <param name="step">Receives a number that no other step has.</param>
    /// <returns>The number of steps.</returns>
    public async Task<int> RunWhileLeaderIsKilledAsync(string key, Func<int, Task> step)
    {
        using var completed = new SemaphoreSlim(0);
        using var stop = new CancellationTokenSource();
        var started = 0;
        var callers = Enumerable.Range(0, Callers).Select(_ => Task.Run(async () =>
        {
            for (; !stop.IsCancellationRequested; completed.Release())
                await step(Interlocked.Increment(ref started) - 1);
        })).ToList();
        try
        {
            await PhaseAsync();
            var leader = await _cluster.LeaderOfAsync(key);
            await leader.KillAsync();
            try
            {
                await PhaseAsync();
            }
            finally
            {
                await leader.RestartAsync();
            }
            await PhaseAsync();
        }
        finally
        {
            await stop.CancelAsync();
            await Task.WhenAll(callers);
        }
        return started;

        async Task PhaseAsync()
        {
            // A caller's task completes early only if one of its steps has failed, and awaiting it rethrows that
            // failure.
            for (var left = completed.CurrentCount + StepsPerPhase; left > 0; left--)
                await await Task.WhenAny([completed.WaitAsync(), .. callers]);
        }
    }
}
