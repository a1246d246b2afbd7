using System.Net;
using KvStore.Metamorphic.WholeStack.World;
using KvStore.Node.Measures;
using KvStore.Protocol.V1;
using KvStore.Raft;
using KvStore.Server.Connections;
using KvStore.Server.Diagnostics;
using KvStore.Server.Diagnostics.Examination;
using KvStore.Server.Metrics;
using KvStore.Server.Peers;
using KvStore.Server.RateLimits;
using KvStore.Server.Telemetry;
using KvStore.Simulation.World;
using Microsoft.Extensions.Logging.Abstractions;

namespace KvStore.Metamorphic.WholeStack.Doctor;

/// <summary>
/// The server's own gauges, vitals and examination for one simulated process. The simulator supplies what the operating
/// system would: the state of connections, and the absence of garbage collections.
/// </summary>
internal sealed class SimulatedMonitoring : IDisposable
{
    private readonly VirtualCluster _cluster;
    private readonly SimulatedProcess _process;
    /// <summary>It is never bound or started, so it has no connections.</summary>
    private readonly TcpTransport _transport = new(new IPEndPoint(IPAddress.Loopback, 0), NullLogger.Instance);
    private readonly NodeMetrics _metrics;
    private readonly VitalsMeter _vitals;
    private readonly NodeExaminer _examiner;

    /// <summary>Call it in the node's process, which then owns the timers.</summary>
    public SimulatedMonitoring(VirtualCluster cluster, VirtualNode machine, SimulatedProcess process)
    {
        (_cluster, _process) = (cluster, process);
        var (node, clock, options) = (machine.Node, machine.Life, cluster.OptionsOf(machine.Id));
        var disk = new DiskSpace(() => machine.Disk.AvailableBytes(options.DataDirectory), options.DiskReserveBytes);
        var (workers, operations) = (new NodeWorkerMetrics(), new OperationCounts());

        _metrics = new NodeMetrics(node, workers, operations, new Dictionary<string, ConnectionLimit>(), disk, new(),
            tls: null, new UserRateLimiter(clock), audit: null);
        _vitals = new VitalsMeter(node, _transport, new RedactedSettings(new()), clock);
        _examiner = new NodeExaminer(node, founders: [], _transport.Handshakes,
            new NodeCounters(node, workers, operations, _transport.Processes, disk, clock),
            new EventJournal(process, clock), process);
    }

    public Task<MetricsResponse> AnswerAsync(MetricsRequest request)
    {
        var started = new TaskCompletionSource<Task<MetricsResponse>>();
        _process.Run(() => started.SetResult(request.ExamineMs > 0 ? ExamineAsync(request) : Task.FromResult(Read())));
        return started.Task.Unwrap();
    }

    public void Dispose()
    {
        _examiner.Dispose();
        _vitals.Dispose();
        _metrics.Dispose();
        _transport.Dispose();
    }

    private async Task<MetricsResponse> ExamineAsync(MetricsRequest request) => new()
    {
        Examination = await _examiner.ExamineAsync(TimeSpan.FromMilliseconds(request.ExamineMs), default),
    };

    private MetricsResponse Read()
    {
        var vitals = _vitals.Read();
        (vitals.GcPauseUs, vitals.GcPauseMaxUs) = (0, 0);
        foreach (var link in vitals.Links) link.IsConnected = _cluster.MachineOf(new NodeId(link.NodeId)).IsUp;
        return new MetricsResponse { Gauges = { MonitoringService.GaugesOf(_metrics.Reader.Read()) }, Vitals = vitals };
    }
}
