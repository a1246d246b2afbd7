using KvStore.Node;

namespace KvStore.Server.Etcd.Watches;

/// <summary>A request of a watch stream whose asynchronous preparation is complete.</summary>
internal abstract record PreparedWatchRequest
{
    /// <param name="Compacted">The error if the watch starts in compacted history, and so was not opened.</param>
    public sealed record Create(EtcdWatch Watch, NodeError? Compacted = null) : PreparedWatchRequest;

    public sealed record Refuse(string Reason) : PreparedWatchRequest;

    public sealed record Cancel(long Id) : PreparedWatchRequest;

    /// <param name="Newest">A revision that includes all writes that were acknowledged before the request.</param>
    public sealed record Progress(long Newest) : PreparedWatchRequest;
}
