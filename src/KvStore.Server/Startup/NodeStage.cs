using KvStore.Node;
using KvStore.Node.Memory;
using KvStore.Server.Audit;
using KvStore.Server.Configuration;
using KvStore.Server.Connections;
using KvStore.Server.Diagnostics;
using KvStore.Server.Identity;
using KvStore.Server.Platform;
using KvStore.Server.Workers;
using KvStore.Storage.Engine;
using KvStore.Storage.Engine.Caching;
using KvStore.Storage.Engine.Faster;
using Microsoft.Extensions.Logging;

namespace KvStore.Server.Startup;

/// <summary>The second startup stage. It opens the data directory, and runs the node on its worker threads.</summary>
internal sealed class NodeStage : IDisposable
{
    private readonly ServerEnvironment _environment;
    private readonly KvStoreServerOptions _options;
    private readonly PortsStage _ports;
    private readonly EventJournal _journal;
    private readonly Action<string, Exception> _fail;
    private readonly ThreadWorkerHost _workers;
    private readonly RecordCache _cache;
    private CopyDetection? _copies;

    public NodeStage(ServerEnvironment environment, PortsStage ports, NodeInstruments instruments, IMemoryGauge gauge,
        Action<string> reportProgress, Action<string, Exception> fail)
    {
        (_environment, _options, _ports) = (environment, environment.Options, ports);
        (_journal, _fail) = (instruments.Journal, fail);
        var (files, time) = (environment.Files, environment.Time);
        _workers = new ThreadWorkerHost(time)
        {
            Crashed = (worker, e) => fail(worker.Name, e), Stalls = instruments.Stalls,
        };
        (instruments.StartedWorkers, instruments.Stalls.Overdue) = (_workers.Workers, _workers.Overdue);
        try
        {
            var memory = PlanMemory(gauge.LimitBytes);
            ports.Transport.Queues.LimitBytes = memory.PeerQueueBytes;
            _cache = new RecordCache(
                _options.RecordCacheMebibytes >= 0 ? (long)_options.RecordCacheMebibytes << 20 : memory.CacheBytes);
            var stores = new FasterRecordStoreFactory(files, StoreOptions(memory)) { MemoryBytes = memory.RecordBytes };
            var seed = Ambient.NewId();
            reportProgress("reading the write-ahead log");
            Node = KvNode.Open(memory.Fit(_options.ToNodeOptions()),
                new NodeServices(files, stores, time, ports.Transport, _workers, environment.Loggers, seed)
                {
                    Measures = instruments.Workers, ReportStartupStage = reportProgress, MemoryGauge = gauge,
                    Cores = new(Environment.ProcessorCount, environment.UsableCores),
                    Events = instruments.Events, GarbageCollectionTime = GC.GetTotalPauseDuration,
                    CpuTimePerCore = () => Environment.CpuUsage.TotalTime / Environment.ProcessorCount,
                    CpuQuota = new ContainerCpu().ReadQuota,
                    TimerTolerance = INodePlatform.Current.TimerTolerance,
                });
        }
        catch (Exception failure)
        {
            _workers.Stop();
            _cache?.Dispose();
            var isOnlyNode = _options is { Founders.Count: <= 1, Join: "" };
            if (isOnlyNode && failure is NodeStartException { MayBeCorruption: true })
                throw new NodeStartException(SalvageHint.AppendTo(failure.Message), failure.InnerException);
            throw;
        }
    }

    public KvNode Node { get; }

    /// <summary>Null if auditing is off, and before <see cref="OpenAuditLog"/>.</summary>
    public AuditLog? Audit { get; private set; }

    public void OpenJournal() =>
        _journal.Open(new JournalFile(_environment.Files, _options.DataDirectory), _environment.Logger);

    public void OpenAuditLog() =>
        Audit = AuditLog.Open(_options, Node.Id, _environment.Loggers.CreateLogger<AuditLog>());

    /// <summary>Connects to the other nodes and starts the replicas.</summary>
    public void Start()
    {
        _copies = new CopyDetection(Node, _environment.Files, _options.DataDirectory, e => _fail("the handshake", e),
            _environment.Loggers.CreateLogger<CopyDetection>());
        _ports.ServePeers(Node, _copies);
        Node.Start();
    }

    /// <summary>The node is closed last, because it holds the lock of the data directory.</summary>
    public void Dispose()
    {
        Audit?.Dispose();
        _workers.Stop();
        // No frame or handshake may reach a closed node.
        _ports.Transport.Dispose();
        _copies?.Dispose();
        _journal.Dispose();
        _cache.Dispose();
        Node.Dispose();
    }

    private MemoryPlan PlanMemory(long processBytes)
    {
        var limit = _options.MemoryMebibytesMax > 0
            ? Math.Min((long)_options.MemoryMebibytesMax << 20, processBytes) : processBytes;
        var plan = MemoryPlan.For(limit, (long)_options.RecordMemoryMebibytes << 20);
        ServerLogMessages.MemoryLimit(_environment.Logger, limit >> 20, plan.RecordBytes >> 20);
        // A record can be twice ValueBytesMax, because an etcd key can be as long as a value. While a record is being
        // transferred, up to six copies of it are in memory at once.
        return plan with { IsPartOfProcess = limit < processBytes, RecordCopyBytes = 6L * 2 * _options.ValueBytesMax };
    }

    private FasterOptions StoreOptions(MemoryPlan memory)
    {
        var defaults = _environment.Stores;
        var indexBytes = _options.IndexMemoryMebibytes > 0
            ? (long)_options.IndexMemoryMebibytes << 20 : memory.IndexBytes;
        return defaults with
        {
            // Give the storage engine a smaller disk reserve than client writes have. Checkpoints and log compaction
            // free disk space, so they must continue when the disk is already too full for client writes.
            ReserveBytes = Math.Min(defaults.ReserveBytes, ((long)_options.DiskReserveMebibytes << 20) / 4),
            Cache = _cache,
            FileCheckInterval = TimeSpan.FromSeconds(2),
            KeptOpenFilesMax = OpenFiles.KeptLogFilesMax(OpenFiles.Max()),
            // The stores are opened before the node is assigned.
            IsDirectoryGone = () => Node?.IsDirectoryGone == true,
            Index = new IndexBudget(indexBytes)
            {
                DiskReserveBytes = (long)_options.DiskReserveMebibytes << 20, ReadsInBackground = true,
            },
        };
    }
}
