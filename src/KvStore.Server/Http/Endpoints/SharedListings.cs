extern alias sdk;
using sdk::KvStore.Client.Internal.Recipes.Jobs;

namespace KvStore.Server.Http.Endpoints;

/// <summary>
/// Keeps a <see cref="SharedListing"/> for each queue while requests to this node are taking its jobs. A request that
/// overlaps no other one therefore always sees the current order of the jobs. Thread-safe.
/// </summary>
internal sealed class SharedListings
{
    private readonly Dictionary<(string Keyspace, string Queue), (SharedListing Listing, int Users)> _queues = [];

    public async Task<T> UseAsync<T>(string keyspace, string queue, Func<SharedListing, Task<T>> take)
    {
        try
        {
            return await take(Count((keyspace, queue), +1)).ConfigureAwait(false);
        }
        finally
        {
            Count((keyspace, queue), -1);
        }
    }

    private SharedListing Count((string, string) key, int change)
    {
        lock (_queues)
        {
            var (listing, users) = _queues.TryGetValue(key, out var known) ? known : (new(Ambient.Time), 0);
            if (users + change == 0) _queues.Remove(key);
            else _queues[key] = (listing, users + change);
            return listing;
        }
    }
}
