using KvStore.Client;

namespace KvStore.Integrations.Tests.Support;

internal static class Wait
{
    /// <summary>A timeout that suffices on a heavily loaded machine. Only a failing test waits this long.</summary>
    public static readonly TimeSpan Limit = TimeSpan.FromMinutes(2);

    public static async Task UntilDeletedAsync(IKvOperations keys, string key)
    {
        using var limit = new CancellationTokenSource(Limit);
        // The first bookmark arrives as soon as the watch is established.
        var options = new KvWatchOptions { Bookmarks = KvWatchBookmarks.Deliver };
        await foreach (var _ in keys.WatchAsync(KvRange.Single(key), options, limit.Token))
            if (!await keys.ExistsAsync(key, limit.Token)) return;
    }
}
