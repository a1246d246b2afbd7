using System.Collections.Concurrent;
using System.Diagnostics.CodeAnalysis;
using Microsoft.Extensions.ServiceDiscovery;

namespace KvStore.Integrations.Tests.Support;

/// <summary>
/// Lets a test wait until .NET service discovery resolves a name again. A test must not wait on the change token
/// instead, because service discovery deadlocks if a lookup starts a refresh while that token is running service
/// discovery's own callback.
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
