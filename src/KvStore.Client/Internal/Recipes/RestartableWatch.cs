namespace KvStore.Client.Internal.Recipes;

/// <summary>Operations for a watch that is restarted if its history has been compacted.</summary>
internal static class RestartableWatch
{
    /// <summary>
    /// Returns the options for a watch that delivers a bookmark as soon as it is established, followed by all later
    /// events.
    /// </summary>
    public static KvWatchOptions FromNow(KvWatchKinds kinds) =>
        new() { Bookmarks = KvWatchBookmarks.Deliver, Kinds = kinds };

    /// <returns>False if events that the watch had not yet delivered were compacted. The caller must start a new
    /// watch.</returns>
    public static async Task<bool> MoveNextUnlessCompactedAsync(this IAsyncEnumerator<KvWatchBatch> watch)
    {
        try
        {
            return await watch.MoveNextAsync().ConfigureAwait(false);
        }
        catch (KvCompactedException)
        {
            return false;
        }
    }
}
