using System.Collections.Concurrent;
using System.Diagnostics.CodeAnalysis;
using Microsoft.Extensions.ServiceDiscovery;

namespace KvStore.Integrations.Tests.Support;

/// <summary>
/// Reports when the framework resolves a name again. A test must not resume from the change token instead: the
/// framework deadlocks if a lookup starts a refresh just as that token is calling the framework's own callback.
/// </summary>
internal sealed class RefreshProbe : IServiceEndpointProviderFactory
{
    private readonly ConcurrentDictionary<string, TaskCompletionSource> _awaited = [];

    public Task NextRefreshOf(string name) =>
        (_awaited[name] = new(TaskCreationOptions.RunContinuationsAsynchronously)).Task;

    public bool TryCreateProvider(ServiceEndpointQuery query,
        [NotNullWhen(true)] out IServiceEndpointProvider? provider)
    {
        provider = new Provider(this, query.ToString()!);
        return true;
    }

    private sealed class Provider(RefreshProbe probe, string name) : IServiceEndpointProvider
    {
        public ValueTask PopulateAsync(IServiceEndpointBuilder endpoints, CancellationToken cancellationToken)
        {
            if (probe._awaited.TryRemove(name, out var refreshed)) refreshed.SetResult();
            return ValueTask.CompletedTask;
        }

        public ValueTask DisposeAsync() => ValueTask.CompletedTask;
    }
}
