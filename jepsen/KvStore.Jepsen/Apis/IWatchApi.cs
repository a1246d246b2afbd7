using Google.Protobuf;

namespace KvStore.Jepsen.Apis;

/// <summary>An API that has watches.</summary>
internal interface IWatchApi : IApi
{
    /// <summary>
    /// Watches a key. The first item is null and confirms the watch. Each later item is the value of a put, or null
    /// for a progress notification.
    /// </summary>
    IAsyncEnumerable<ByteString?> WatchAsync(ByteString key, CancellationToken cancellationToken);
}
