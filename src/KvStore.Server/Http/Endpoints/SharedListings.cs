extern alias sdk;
using sdk::KvStore.Client.Internal.Recipes.Jobs;

namespace KvStore.Server.Http.Endpoints;

/// <summary>
/// Keeps a <see cref="SharedListing"/> for each queue or scheduler while requests to this node are taking its jobs. A
/// request that overlaps no other one therefore always sees the current order of the jobs. Only the
/// <see cref="SearchHistory"/> stays between requests. Thread-safe.
/// </summary>
internal sealed class SharedListings
{
    /// <summary>The limit at which all histories are dropped, which costs each source one additional sweep.</summary>
    private const int HistoriesMax = 4096;

    private readonly Dictionary<(string Keyspace, string Prefix), (SharedListing Listing, int Users)> _listings = [];
    private readonly Dictionary<(string Keyspace, string Prefix), SearchHistory> _histories = [];

    /// <param name="prefix">A key prefix that identifies the queue or the scheduler.</param>
    public async Task<T> UseAsync<T>(string keyspace, string prefix, Func<SharedListing, Task<T>> take)
    {
        try
        {
            return await take(Count((keyspace, prefix), +1)).ConfigureAwait(false);
        }
        finally
        {
            Count((keyspace, prefix), -1);
        }
    }

    /// <summary>Returns the jobs that takes at this node have found to be corrupt.</summary>
    public UnreadableJobs UnreadableOf(string keyspace, string prefix)
    {
        lock (_listings) return HistoryOf((keyspace, prefix)).Unreadable;
    }

    private SharedListing Count((string, string) key, int change)
    {
        lock (_listings)
        {
            var (listing, users) = _listings.TryGetValue(key, out var known) ? known
                : (new SharedListing(HistoryOf(key), Ambient.Time), 0);
            if (users + change == 0) _listings.Remove(key);
            else _listings[key] = (listing, users + change);
            return listing;
        }
    }

    private SearchHistory HistoryOf((string, string) key)
    {
        if (_histories.TryGetValue(key, out var known)) return known;
        if (_histories.Count == HistoriesMax) _histories.Clear();
        return _histories[key] = new(Ambient.Time);
    }
}
