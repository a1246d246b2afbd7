using KvStore.Client;
using Microsoft.Extensions.DependencyInjection;

namespace KvStore.Shared;

/// <summary>Finds the client that an integration uses.</summary>
internal static class ClientLookup
{
    /// <param name="services">The application's services.</param>
    /// <param name="name">The key of a keyed client, or null for the unnamed client.</param>
    /// <exception cref="InvalidOperationException">No such client is registered.</exception>
    public static IKvClient GetKvClient(this IServiceProvider services, string? name) => name is null
        ? services.GetService<IKvClient>() ?? throw new InvalidOperationException(
            "No KvStore client is registered. Call services.AddKvStoreClient(...).")
        : services.GetKeyedService<IKvClient>(name) ?? throw new InvalidOperationException(
            $"No KvStore client named '{name}' is registered. Call services.AddKeyedKvStoreClient(\"{name}\", ...).");
}
