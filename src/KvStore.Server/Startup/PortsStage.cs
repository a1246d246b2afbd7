using System.Net;
using System.Net.Sockets;
using KvStore.Node;
using KvStore.Server.Configuration;
using KvStore.Server.Connections;
using KvStore.Server.Forwarding;
using KvStore.Server.Hosting;
using KvStore.Server.Identity;
using KvStore.Server.Membership;
using KvStore.Server.Peers;
using KvStore.Server.Regions;
using KvStore.Server.Tls;
using KvStore.StateMachine.Placement;
using Microsoft.AspNetCore.Builder;
using Microsoft.Extensions.Logging;

namespace KvStore.Server.Startup;

/// <summary>
/// The first startup stage. It loads the certificates, binds every port and answers health checks. The later stages
/// serve the peer port and the client port.
/// </summary>
internal sealed class PortsStage : IAsyncDisposable
{
    /// <summary>Users filter their logs by this name, so it does not follow the type's namespace.</summary>
    private const string TransportCategory = "KvStore.Server.Transport.TcpTransport";

    private readonly OpenedResources _opened = new();
    private readonly KvStoreServerOptions _options;
    private readonly BoundPorts _sockets;
    private readonly WebHostFactory _hosts;
    private volatile bool _compressesBetweenRegions;

    /// <param name="environment">The server's environment.</param>
    /// <param name="sockets">Keeps the bound sockets until the stages take them.</param>
    /// <param name="streamsPerConnectionMax">The number of streaming calls that one connection may have open.</param>
    /// <param name="node">Returns the node, or null while it is not open.</param>
    /// <param name="progress">Describes how far the start has come.</param>
    public PortsStage(ServerEnvironment environment, BoundPorts sockets, int streamsPerConnectionMax,
        Func<KvNode?> node, Func<string> progress)
    {
        (_options, _sockets) = (environment.Options, sockets);
        Limits = new ConnectionLimits(
            OpenFiles.ConnectionsMax(OpenFiles.RaiseLimit()), environment.Time, environment.Logger);
        WarnOfAddresses(environment.Logger);
        try
        {
            Tls = _opened.Add(NodeTls.Open(_options, environment.Loggers, environment.WallClock));
            Tls?.Revoked.Follow(() => node()?.Users.Last);
            BindClientPort();
            foreach (var endPoint in _options.EtcdEndPoints) sockets.Bind(nameof(_options.EtcdPorts), endPoint);
            sockets.Bind(nameof(_options.HttpAddress), _options.HttpEndPoint);
            Relay = _opened.Add(BindRelay(environment.Loggers));
            Transport = _opened.Add(BindPeerPort(environment.Loggers, node));
            _hosts = new WebHostFactory(_options, Limits, Tls, Plain)
            {
                StreamsPerConnectionMax = streamsPerConnectionMax,
            };
            Health = new HealthHost(sockets.Take(_options.HttpEndPoint),
                listen => _hosts.ConfigureHttpPort(listen, node), progress, environment.Loggers);
        }
        catch
        {
            Close();
            throw;
        }
    }

    public ConnectionLimits Limits { get; }
    public PlainConnections Plain { get; } = new();
    public NodeTls? Tls { get; }
    public RegionRelay? Relay { get; }
    public TcpTransport Transport { get; }
    public HealthHost Health { get; }

    /// <summary>Applies the settings that can change while the node runs.</summary>
    public void Change(KvStoreServerOptions options) => _compressesBetweenRegions = options.CompressBetweenRegions;

    public Task StartAsync(CancellationToken cancellationToken) =>
        ListenAsync(Health.StartAsync, nameof(_options.HttpAddress), _options.HttpAddress, cancellationToken);

    public WebApplication BuildClientHost(KvNode node, ILoggerFactory loggers, TimeSpan drainTimeout) =>
        _hosts.BuildForClients(node, _sockets, loggers, drainTimeout);

    public async Task ServeClientsAsync(WebApplication web, CancellationToken cancellationToken)
    {
        await ListenAsync(web.StartAsync, nameof(_options.ClientAddress), _options.ClientAddress, cancellationToken)
            .ConfigureAwait(false);
        Relay?.Forward(_sockets.Take(IPEndPoint.Parse(_options.ClientAddress)), _options.ClientEndPoint);
    }

    public void ServePeers(KvNode node, CopyDetection copies)
    {
        var admission = new PeerAdmission(node);
        Transport.Copies = copies;
        Transport.Start(new PeerIdentity(node.ClusterId, node.Id, node.Identity.Incarnation,
            AddressText.CanBeDialled(_options.PeerAddress) ? _options.PeerAddress : ""),
            admission.Admit, admission.Describe);
        Relay?.Forward(_sockets.Take(IPEndPoint.Parse(_options.PeerAddress)), _options.PeerEndPoint);
    }

    public async Task StopAsync(CancellationToken cancellationToken)
    {
        await Health.StopAsync(cancellationToken).ConfigureAwait(false);
        if (Relay is not null) await Relay.DrainAsync().ConfigureAwait(false);
    }

    /// <summary>Releases everything except the host of the HTTP port.</summary>
    public void Close() => _opened.Dispose();

    public ValueTask DisposeAsync()
    {
        Close();
        return Health.DisposeAsync();
    }

    private static async Task ListenAsync(Func<CancellationToken, Task> start, string setting, string address,
        CancellationToken cancellationToken)
    {
        try
        {
            await start(cancellationToken).ConfigureAwait(false);
        }
        catch (Exception e) when (e is IOException or SocketException)
        {
            throw new NodeStartException($"{setting} {address}: {e.Message}", e);
        }
    }

    /// <summary>
    /// Warns about advertised addresses that others cannot connect to, such as 0.0.0.0. A node that binds all
    /// interfaces cannot determine its reachable address.
    /// </summary>
    private void WarnOfAddresses(ILogger logger)
    {
        if (!AddressText.CanBeDialled(_options.ClientAddress))
            ServerLogMessages.NoClientAddress(logger, _options.ClientAddress, _options.ClientEndPoint);
        if (_options.Founders.Count > 1 && !AddressText.CanBeDialled(_options.PeerAddress))
            ServerLogMessages.NoPeerAddress(logger, _options.PeerAddress, _options.PeerEndPoint);
    }

    /// <summary>With a shared configuration file, a wrong node id first shows as an address of another node.</summary>
    private void BindClientPort()
    {
        try
        {
            _sockets.Bind(_options.ClientListenSetting, _options.ClientEndPoint);
        }
        catch (NodeStartException e) when (_options is { Founders.Count: > 1, ClientListenAddress: "" })
        {
            throw new NodeStartException(
                $"{e.Message}; Founders gives this address to node {_options.NodeId}, so also check NodeId",
                e.InnerException);
        }
    }

    private RegionRelay? BindRelay(ILoggerFactory loggers)
    {
        if (_options.TestRoundTripMilliseconds == 0) return null;
        _sockets.Bind(nameof(_options.ClientAddress), IPEndPoint.Parse(_options.ClientAddress));
        _sockets.Bind(nameof(_options.PeerAddress), IPEndPoint.Parse(_options.PeerAddress));
        return new RegionRelay(_options.Region, TimeSpan.FromMilliseconds(_options.TestRoundTripMilliseconds),
            TimeSpan.FromMilliseconds(_options.TestJitterMilliseconds), loggers.CreateLogger<RegionRelay>());
    }

    private TcpTransport BindPeerPort(ILoggerFactory loggers, Func<KvNode?> node)
    {
        var transport = new TcpTransport(_options.PeerEndPoint, loggers.CreateLogger(TransportCategory))
        {
            Advice = new WrongPortResponse("between nodes", _options.ClientPort),
            Tls = Tls, Plain = Plain, Source = Relay?.Source,
            Limit = Limits.ForSmallPort(PlainConnections.Nodes, _options.PeerListenSetting),
            // The timeouts scale with the election timeout, because a longer one implies a slower network.
            ConnectTimeout = TimeSpan.FromMilliseconds(Math.Max(500, _options.ElectionTimeoutMinMilliseconds)),
            SilenceMax = TimeSpan.FromMilliseconds(Math.Max(2000, 2 * _options.ElectionTimeoutMaxMilliseconds)),
            ClusterVersion = () => node()?.Map?.ClusterVersion ?? ClusterVersions.Minimum,
            WasRemoved = peer => node()?.Map?.WasRemoved(peer) == true,
            ClientAddressOf = peer => node() is { } own && own.Map?.Find(peer) is { } other
                ? ClientAddresses.Find(own, other, authority: null) : null,
            CompressesFor = peer =>
                _compressesBetweenRegions && node() is { Map: { } map } self
                && map.Find(self.Id) is { Region.Length: > 0 } from && map.Find(peer) is { Region.Length: > 0 } to
                && from.Region != to.Region,
        };
        try
        {
            transport.Bind();
            return transport;
        }
        catch (SocketException e)
        {
            transport.Dispose();
            throw BoundPorts.Refusal(_options.PeerListenSetting, _options.PeerEndPoint, e);
        }
    }
}
