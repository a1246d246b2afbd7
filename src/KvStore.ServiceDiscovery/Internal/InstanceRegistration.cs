using KvStore.Client;
using KvStore.Client.Recipes;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;

namespace KvStore.ServiceDiscovery.Internal;

/// <summary>Lists this process in the registry only while its server accepts requests.</summary>
internal sealed class InstanceRegistration(KvServiceRegistry registry, string service, Func<string> address,
    ILogger logger) : IHostedLifecycleService
{
    private KvServiceRegistration? _registration;

    public async Task StartedAsync(CancellationToken cancellationToken) =>
        _registration = await registry.RegisterAsync(service, $"{Environment.MachineName}-{Guid.NewGuid():N}",
            address(), cancellationToken: cancellationToken).ConfigureAwait(false);

    public async Task StoppingAsync(CancellationToken cancellationToken)
    {
        if (Interlocked.Exchange(ref _registration, null) is not { } registration) return;
        try
        {
            await registration.DisposeAsync().AsTask().WaitAsync(cancellationToken).ConfigureAwait(false);
        }
        catch (Exception e) when (e is KvException or OperationCanceledException)
        {
            Log.DeregistrationFailed(logger, service, e);
        }
    }

    public Task StartingAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StartAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StoppedAsync(CancellationToken cancellationToken) => Task.CompletedTask;
}
