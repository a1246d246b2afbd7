using System.Net.Sockets;
using KvStore.Server.Grpc;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.AspNetCore.Server.Kestrel.Transport.Sockets;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;

namespace KvStore.Server.Hosting;

/// <summary>
/// The web host of the HTTP port. It starts before the node loads its data, so that probes are answered during a long
/// startup: until <see cref="Serve"/> is called, /healthz answers 200 and other paths answer 503 with the progress.
/// </summary>
internal sealed class HealthHost : IAsyncDisposable
{
    private readonly WebApplication _web;
    private volatile RequestDelegate _handler;

    /// <param name="socket">The bound port.</param>
    /// <param name="configure">Adds the port's connection limit and TLS.</param>
    /// <param name="progress">Describes what the starting node is doing.</param>
    /// <param name="loggers">The node's loggers.</param>
    public HealthHost(Socket socket, Action<ListenOptions> configure, Func<string?> progress, ILoggerFactory loggers)
    {
        var builder = WebApplication.CreateEmptyBuilder(new WebApplicationOptions());
        builder.Services.AddNodeWebHost(loggers);
        builder.Services.Configure<HostOptions>(host => host.ShutdownTimeout = TimeSpan.FromSeconds(1));
        builder.Services.Configure<SocketTransportOptions>(sockets => sockets.CreateBoundListenSocket = _ => socket);
        builder.WebHost.UseKestrelCore().ConfigureKestrel(kestrel =>
        {
            kestrel.AddServerHeader = false;
            kestrel.UseGrpcLimits();
            kestrel.Listen(socket.LocalEndPoint!, configure);
        });
        _handler = context =>
        {
            var isHealth = context.Request.Path == "/healthz";
            context.Response.StatusCode = isHealth ? StatusCodes.Status200OK : StatusCodes.Status503ServiceUnavailable;
            context.Response.ContentType = "text/plain; charset=utf-8";
            // During startup, the TLS handshake may not have asked for a client certificate. Closing the connection
            // forces a new handshake, because a metrics scraper may need to present its certificate later.
            context.Response.Headers.Connection = "close";
            return context.Response.WriteAsync(isHealth ? "ok\n" : $"{progress()}\n", context.RequestAborted);
        };
        _web = builder.Build();
        _web.Run(context => _handler(context));
    }

    public Task StartAsync(CancellationToken cancellationToken) => _web.StartAsync(cancellationToken);

    /// <summary>Ends the startup phase: the handler answers all further requests.</summary>
    public void Serve(RequestDelegate handler) => _handler = handler;

    public Task StopAsync(CancellationToken cancellationToken) => _web.StopAsync(cancellationToken);

    public ValueTask DisposeAsync() => _web.DisposeAsync();
}
