using KvStore.Node;
using KvStore.Server.Api;
using KvStore.Server.Audit;
using KvStore.Server.Connections;
using KvStore.Server.Diagnostics;
using KvStore.Server.Diagnostics.Examination;
using KvStore.Server.Diagnostics.Slow;
using KvStore.Server.Diagnostics.Top;
using KvStore.Server.Forwarding;
using KvStore.Server.Health;
using KvStore.Server.Metrics;
using KvStore.Server.Overload;
using KvStore.Server.RateLimits;
using KvStore.Server.Requests;
using KvStore.Server.Telemetry;
using KvStore.Server.WebConsole;
using Microsoft.AspNetCore.Builder;
using Microsoft.Extensions.Hosting;

namespace KvStore.Server.Startup;

/// <summary>The last startup stage. It serves the client API, the metrics and the console of an open node.</summary>
internal sealed class ApiStage : IAsyncDisposable
{
    private readonly OpenedResources _opened = new();
    private readonly ServerEnvironment _environment;
    private readonly PortsStage _ports;
    private readonly KvNode _node;
    private readonly TimeSpan _drainTimeout;
    private readonly NodeMetrics _metrics;
    private readonly NodeAccess _access;
    private readonly ClientApi _api;
    private readonly WebApplication _web;
    private readonly IHostedService _healthPublisher;
    private OtlpSender? _sender;

    public ApiStage(ServerEnvironment environment, PortsStage ports, KvNode node, AuditLog? audit,
        NodeInstruments instruments, UserRateLimiter rateLimiter, TimeSpan drainTimeout)
    {
        (_environment, _ports, _node, _drainTimeout) = (environment, ports, node, drainTimeout);
        var (options, time, transport) = (environment.Options, environment.Time, ports.Transport);
        var disk = new DiskSpace(() => environment.Files.AvailableBytes(options.DataDirectory),
            (long)options.DiskReserveMebibytes << 20);
        try
        {
            _metrics = _opened.Add(new NodeMetrics(node, instruments.Workers, instruments.Operations,
                ports.Limits.ByPurpose, disk, ports.Plain, ports.Tls, rateLimiter, audit));
            _metrics.DescribeCopies(transport.Processes);
            _metrics.DescribeTraffic(transport);
            _metrics.DescribeThreads(instruments.StartedWorkers, transport);
            _metrics.DescribeStalls(instruments.Stalls);
            _metrics.DescribeEncryption(environment.Encryption?.Status.Enabled ?? false);
            var queues = _opened.Add(new QueueMetrics(node, time, environment.Logger));
            _metrics.DescribeQueues(queues);
            queues.Start();
            var router = _opened.Add(new Router(node, time, ports.Tls, transport.TakesTls)
            {
                Source = ports.Relay?.Source, RequestBytesMax = RequestLimits.MessageBytesMax(options),
                Tunnels = transport.Tunnels,
            });
            _metrics.DescribeForwarding(router.Counts);
            if (ports.Tls is { } tls) tls.Revoked.Changed += router.CloseRevokedChannels;
            var ranges = new RangeResolver(node);
            _access = _opened.Add(new NodeAccess(node, ranges, router, options, time, rateLimiter, audit,
                environment.WallClock, ports.Tls, environment.Loggers));
            Admission = _opened.Add(AdmissionController.For(node, time, router.Timers));
            _metrics.DescribeOverload(Admission);
            var calls = new CallRecorder(instruments.Slow, time);
            var load =
                _opened.Add(new LoadHistory(instruments.Operations, instruments.Workers, () => disk.Free(), time));
            var vitals = _opened.Add(new VitalsMeter(node, transport, instruments.Settings, time));
            _metrics.DescribeProblems(vitals);
            var top = new TopReports(node, calls, new PrefixSizes(node, time), _access.Gate);
            var examiner = _opened.Add(new NodeExaminer(node, options.Founders, transport.Handshakes,
                new NodeCounters(node, instruments.Workers, instruments.Operations, transport.Processes, disk, time),
                instruments.Journal, environment.WallClock));
            var visible = new VisibleMetrics(_metrics.Reader, _access.Gate);
            var monitoring = new MonitoringService(visible, load, vitals, top, examiner);
            var diagnostics = new DiagnosticsService(environment.WallClock,
                new NodeInspection(node.Id, instruments.Journal, instruments.Settings, _metrics.Reader), top,
                new IntervalSizes(node),
                new SlowReports(node, instruments.Slow, instruments.Workers.SlowSyncs, instruments.Stalls,
                    _access.Gate, time));
            _web = ports.BuildClientHost(node, environment.Loggers, drainTimeout);
            _api = _opened.Add(new ClientApi(options, node, ranges, router, _access, Admission, instruments.Operations,
                calls, (monitoring, diagnostics), disk, time, _web.Lifetime.ApplicationStopping, environment.Encryption,
                environment.Loggers.CreateLogger("KvStore.Server.Http.Schedulers")));
            _api.MapTo(_web, _metrics.Reader);
            node.Forwarder.Start(_api.CreateFrameServer(time));
            _healthPublisher = GrpcHealth.PublisherOf(_web.Services);
        }
        catch
        {
            Close();
            throw;
        }
    }

    public IServiceProvider WebServices => _web.Services;

    public ClientApi ClientApi => _api;

    public AdmissionController Admission { get; }

    public Memory.MemoryBudget Budget => _api.Budget;

    public Task StartAsync(CancellationToken cancellationToken) => _ports.ServeClientsAsync(_web, cancellationToken);

    /// <summary>Serves the metrics and the console on the HTTP port, and begins to export the metrics.</summary>
    public void StartMonitoring()
    {
        var options = _environment.Options;
        _ports.Health.Serve(HttpEndpoints.Create(_node, _metrics,
            new WrongPortResponse("for health and metrics", options.ClientPort), _access.Metrics,
            new TrafficProbe(_node, options), CreateConsole()));
        if (options.OtlpEndpoint.Length == 0) return;
        var instance = $"{_node.Id}-{Convert.ToHexStringLower(_node.Identity.Incarnation.Span[..8])}";
        _sender =
            new OtlpSender(options, instance, _metrics.Reader.Read, TimeSpan.FromSeconds(15), _environment.Logger);
    }

    /// <summary>Call it while the node is still open, because the metrics read the node's state.</summary>
    public async ValueTask StopExportingAsync()
    {
        if (_sender is not null) await _sender.DisposeAsync().ConfigureAwait(false);
        _sender = null;
    }

    /// <summary>Closes all streams, and waits a limited time for clients to read their last responses.</summary>
    public async Task StopAsync(CancellationToken cancellationToken)
    {
        _api.CloseWatches();
        _web.Lifetime.StopApplication();
        await _api.StreamsEndedAsync(_drainTimeout).ConfigureAwait(false);
        await _web.StopAsync(cancellationToken).ConfigureAwait(false);
    }

    /// <summary>Releases everything except the web host and the export of metrics.</summary>
    public void Close() => _opened.Dispose();

    public async ValueTask DisposeAsync()
    {
        await StopExportingAsync().ConfigureAwait(false);
        Close();
        await _healthPublisher.StopAsync(CancellationToken.None).ConfigureAwait(false);
        await _web.DisposeAsync().ConfigureAwait(false);
    }

    private ConsoleEndpoints? CreateConsole()
    {
        if (!_environment.Options.ConsoleEnabled) return null;
        var gate = _access.Gate;
        var policy = new ConsolePolicy(_environment.Options, () => !gate.LastUsers.IsEmpty);
        var sessions = new ConsoleSessions(_node, gate, _access.Callers, _access.Changes, policy);
        return new ConsoleEndpoints(policy, sessions, _api.Pipeline, _api.Nested, _node.RequestFailures);
    }
}
