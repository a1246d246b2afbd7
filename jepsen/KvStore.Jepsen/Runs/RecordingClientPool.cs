using KvStore.Client;
using KvStore.Jepsen.Processes;
using KvStore.Jepsen.Recording;
using KvStore.Jepsen.Workloads;

namespace KvStore.Jepsen.Runs;

/// <summary>The clients of a run. Each client has its own connection and executes operations sequentially.</summary>
internal sealed class RecordingClientPool : IAsyncDisposable
{
    // The timeout is long enough for a busy machine, but keeps a single call from blocking a client for the whole run.
    private static readonly TimeSpan OperationTimeout = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan TimeLimit = TimeSpan.FromMilliseconds(500);
    // Every third client only reads.
    private const int ReaderOf = 3;
    private readonly List<ClusterClient> _clients = [];
    private readonly List<RecordingClient> _actors = [];

    /// <param name="connect">Creates a client from a source of options that have only their timeouts set.</param>
    public RecordingClientPool(Func<Func<KvClientOptions>, ClusterClient> connect, Recorder recorder, RunOptions run)
    {
        var habits = new ClientHabits(run.Rate) { ReadsStale = run.ReadsStale };
        for (var n = 0; n < run.Clients; n++)
        {
            var role = n % ReaderOf == ReaderOf - 1 ? RecordingClientRole.Reader : RecordingClientRole.Writer;
            var client = connect(() => new KvClientOptions
            {
                Timeout = OperationTimeout,
                AttemptTimeout = role == RecordingClientRole.Reader ? OperationTimeout : TimeLimit,
            });
            _clients.Add(client);
            _actors.Add(new(role, client, recorder, new Random(unchecked((run.Seed * 1_000_003) + n)), habits));
        }
    }

    public RecordingClient First => _actors[0];

    public IEnumerable<KvClient> Connections => _clients.Select(client => client.Current);

    /// <summary>Runs the workload until it is stopped, and waits for the operations that are in flight.</summary>
    public Task RunAsync(IWorkload workload, CancellationToken stop) =>
        Task.WhenAll(_actors.Select(actor => Task.Run(async () =>
    {
        while (!stop.IsCancellationRequested) await workload.StepAsync(actor, stop);
    }, CancellationToken.None)));

    public async ValueTask DisposeAsync()
    {
        foreach (var client in _clients) await client.DisposeAsync();
    }
}
