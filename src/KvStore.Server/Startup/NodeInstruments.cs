using KvStore.Node.Measures;
using KvStore.Node.Workers;
using KvStore.Server.Configuration;
using KvStore.Server.Diagnostics;
using KvStore.Server.Stalls;
using KvStore.Server.Telemetry;
using Microsoft.Extensions.Logging;

namespace KvStore.Server.Startup;

/// <summary>The counters and records that describe a node. They exist before any startup stage.</summary>
internal sealed class NodeInstruments
{
    public NodeInstruments(KvStoreServerOptions options, EventJournal journal, ILogger logger)
    {
        (Journal, Events, Settings) = (journal, new NodeEvents(journal), new RedactedSettings(options));
        Slow = new SlowCalls(logger);
        Stalls = new StallMonitor(Ambient.Time, logger) { Counted = Events.Stalled };
    }

    public EventJournal Journal { get; }
    public NodeEvents Events { get; }
    public RedactedSettings Settings { get; }
    public SlowCalls Slow { get; }
    public StallMonitor Stalls { get; }
    /// <summary>Lists the workers that the node has started.</summary>
    public Func<IEnumerable<IWorker>> StartedWorkers { get; set; } = () => [];

    public OperationCounts Operations { get; } = new();
    public NodeWorkerMetrics Workers { get; } = new();
}
