using System.Diagnostics;
using KvStore.Server.Logging;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;

namespace KvStore.Server.Hosting;

/// <summary>
/// Isolates a node's web host from the rest of the process, which may be an application with its own web host, logging
/// and telemetry.
/// </summary>
internal static class NodeWebHostExtensions
{
    // No listener subscribes to this name, so the application's web telemetry covers only its own requests. The node's
    // requests are traced under KvStore.Server.
    private const string Unheard = "node-web-host";

    public static void AddNodeWebHost(this IServiceCollection services, ILoggerFactory loggers)
    {
        services.AddSingleton<ILoggerFactory>(new WarningLoggerFactory(loggers));
        services.AddLogging();
        services.AddSingleton<IHostLifetime, NodeHostLifetime>();
        services.AddSingleton(_ => new ActivitySource(Unheard));
        services.AddSingleton(_ => new DiagnosticListener(Unheard));
    }

    /// <summary>
    /// A host lifetime that only the node controls. The default lifetime also reacts to process signals, and would
    /// close streams whose responses the node is about to finish.
    /// </summary>
    private sealed class NodeHostLifetime : IHostLifetime
    {
        public Task WaitForStartAsync(CancellationToken cancellationToken) => Task.CompletedTask;

        public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;
    }
}
