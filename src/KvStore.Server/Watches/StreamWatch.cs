using KvStore.Node.Watches;
using KvStore.Server.Access;
using KvStore.StateMachine.Placement;

namespace KvStore.Server.Watches;

/// <summary>
/// The state of one watch of a stream, starting with its create request. Guarded by the stream's lock.
/// </summary>
internal sealed class StreamWatch(WatchStream stream, ulong id) : IWatchSink
{
    public ulong Id => id;

    /// <summary>The node's watch, or null until the node has opened it.</summary>
    public Watch? Watch { get; set; }

    /// <summary>The range that contains the watched keys, or null until the watch has been opened.</summary>
    public RangeDescriptor? Range { get; set; }

    /// <summary>The approved access request. It is null before authorization, and if authorization is off.</summary>
    public AccessRequest? AccessRequest { get; set; }

    /// <summary>Whether the watch is in the stream's queue of watches with pending updates.</summary>
    public bool IsReady { get; set; }

    /// <summary>Whether the watch has been cancelled, possibly before it was opened.</summary>
    public bool IsCancelled { get; set; }

    /// <summary>The batch that is being sent. A large batch takes several updates.</summary>
    public WatchBatch? Piece { get; set; }
    public int PieceEventsSent { get; set; }

    /// <summary>The revision in the header of the last update.</summary>
    public ulong ReportedRevision { get; set; }

    public void OnBatchAvailable(Watch watch) => stream.OnBatchAvailable(this);
}
