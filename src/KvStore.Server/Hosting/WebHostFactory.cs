using System.Net;
using KvStore.Node;
using KvStore.Server.Configuration;
using KvStore.Server.Grpc;
using KvStore.Server.Health;
using KvStore.Server.Tls;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.AspNetCore.Server.Kestrel.Transport.Sockets;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;

namespace KvStore.Server.Hosting;

/// <summary>Builds the node's own Kestrel host, which listens on the client port and the HTTP port.</summary>
internal sealed class WebHostFactory(
    KvStoreServerOptions options, KvNode node, ConnectionLimits limits, NodeTls? tls, PlainConnections plain)
{
    public WebApplication Build(BoundPorts ports, ILoggerFactory loggers, TimeSpan shutdownTimeout)
    {
        // The empty builder reads and watches no configuration files.
        var builder = WebApplication.CreateEmptyBuilder(new WebApplicationOptions());
        builder.Services.AddPartOfNode(loggers);
        builder.Services.AddGrpc();
        builder.Services.AddNodeHealth(() => node.NotReadyReason);
        // Streams close when the host stops, so the timeout applies only to callers that do not read their response.
        builder.Services.Configure<HostOptions>(host => host.ShutdownTimeout = shutdownTimeout);
        builder.Services.Configure<SocketTransportOptions>(sockets => sockets.CreateBoundListenSocket = ports.Take);
        builder.WebHost.UseKestrelCore().ConfigureKestrel(ConfigurePorts);
        return builder.Build();
    }

    private void ConfigurePorts(KestrelServerOptions kestrel)
    {
        kestrel.AddServerHeader = false;
        kestrel.UseGrpcLimits();
        // The server stops reading a session whose caller reads no responses. The unread requests must leave room in
        // the connection's window for its other streams.
        kestrel.Limits.Http2.InitialConnectionWindowSize = 16 << 20;
        kestrel.Limits.Http2.InitialStreamWindowSize = 1 << 20;
        var users = node.Users;
        Listen(options.ClientEndPoint, HttpProtocols.Http2,
            limits.ForClientPort(PlainConnections.Clients, options.ClientListenSetting),
            PlainConnections.Clients, () => users.MayExist ? CallerCertificate.Optional : CallerCertificate.Needed);
        // Probes have no certificate, but a metrics scraper may authenticate with one.
        Listen(options.HttpEndPoint, HttpProtocols.Http1,
            limits.ForSmallPort(PlainConnections.Http, nameof(options.HttpAddress)),
            PlainConnections.Http, () => users.MayExist ? CallerCertificate.Optional : CallerCertificate.NotAsked);

        void Listen(IPEndPoint endPoint, HttpProtocols protocols, ConnectionLimit limit, string name,
            Func<CallerCertificate> callers) => kestrel.Listen(endPoint, listen =>
        {
            listen.Protocols = protocols;
            listen.Use(limit.Guard);
            if (tls is not null) new TlsPort(tls, name, callers, plain).Guard(listen);
        });
    }
}
