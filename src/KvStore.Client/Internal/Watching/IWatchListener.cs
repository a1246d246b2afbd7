using KvStore.Protocol.V1;

namespace KvStore.Client.Internal.Watching;

/// <summary>
/// Receives the updates of one watch on a <see cref="NodeWatchStream"/>. The stream's reader calls the methods one at a
/// time, and they must neither block nor throw.
/// </summary>
internal interface IWatchListener
{
    void Updated(WatchUpdate update);

    /// <summary>Reports that the stream has closed, so no further updates will arrive.</summary>
    void Lost(Failure failure);
}
