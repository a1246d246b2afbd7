using KvStore.Node;
using KvStore.Node.Watches;
using KvStore.Protocol.V1;
using KvStore.Server.Guards;
using KvStore.Server.Requests;
using RangeDescriptor = KvStore.StateMachine.Placement.RangeDescriptor;
using WatchEvent = KvStore.Node.Watches.WatchEvent;

namespace KvStore.Server.Watches;

/// <summary>Converts the output of the node's watches to kvstore.v1 messages.</summary>
internal static class WatchUpdates
{
    /// <summary>The approximate size limit for the events of one update. A single larger event is still sent.</summary>
    public const int EventsBytesMax = 1 << 20;
    private const int EventOverheadBytes = 64;

    public static WatchUpdate Created(StreamWatch watch, TimeSpan bookmarkInterval) => new()
    {
        WatchId = watch.Id,
        Header = Header(watch.Range!, watch.Watch!.First.Value - 1),
        Created = new WatchCreated
        {
            BookmarkIntervalMs = (uint)bookmarkInterval.TotalMilliseconds,
            NewestRevision = watch.Watch.NewestAtStart.Value,
        },
    };

    /// <summary>The final update of a watch. The error is null if the client cancelled the watch.</summary>
    public static WatchUpdate Ended(ulong id, NodeError? error) => new() { WatchId = id, Ended = End(error) };

    /// <summary>
    /// Returns the next update of the watch's current batch, and its size. The batch is cleared after its last event.
    /// </summary>
    public static WatchUpdate Next(StreamWatch watch, out int bytes, WatchAccess? access = null)
    {
        var piece = watch.Piece!;
        // A watch that starts at a future revision must not be resumed before that revision.
        var beforeFirst = watch.Watch?.First.Value - 1 ?? 0;
        var revision = Math.Max(piece.Revision.Value, beforeFirst);
        var update = new WatchUpdate { WatchId = watch.Id, Header = Header(watch.Range!, revision) };
        bytes = EventOverheadBytes;
        var hasAdvanced = revision > Math.Max(watch.ReportedRevision, beforeFirst);
        watch.ReportedRevision = revision;
        // Send a final bookmark before the watch ends. Clients resume after the last event or bookmark, and would
        // otherwise resume at an old revision whose history may have been compacted.
        if (piece.Kind == WatchBatchKind.Ended && hasAdvanced)
        {
            update.Bookmark = new WatchBookmark();
            return update;
        }
        switch (piece.Kind)
        {
            case WatchBatchKind.Events:
                update.Events = Events(watch, piece, ref bytes);
                break;
            case WatchBatchKind.Bookmark:
                update.Bookmark = new WatchBookmark();
                break;
            default:
                update.Ended = End(piece.Error is null ? null : access?.Disclose(piece.Error) ?? piece.Error);
                break;
        }
        if (watch.PieceEventsSent == piece.Events.Count) (watch.Piece, watch.PieceEventsSent) = (null, 0);
        return update;
    }

    private static WatchEvents Events(StreamWatch watch, WatchBatch piece, ref int bytes)
    {
        var events = new WatchEvents();
        for (; watch.PieceEventsSent < piece.Events.Count; watch.PieceEventsSent++)
        {
            var happened = piece.Events[watch.PieceEventsSent];
            var size = Size(happened);
            if (events.Events.Count > 0 && bytes + size > EventsBytesMax) break;
            bytes += size;
            events.Events.Add(ToProto(happened));
        }
        events.More = watch.PieceEventsSent < piece.Events.Count;
        return events;
    }

    private static int Size(WatchEvent happened) =>
        EventOverheadBytes + happened.Current.Key.Length + happened.Current.Value.Length
        + (happened.Previous is { } previous ? EventOverheadBytes + previous.Key.Length + previous.Value.Length : 0);

    private static Protocol.V1.WatchEvent ToProto(WatchEvent happened) => new()
    {
        Kv = CommandResponses.ToProto(happened.Current),
        Deleted = happened.Current.Deleted,
        Cause = (DeletionCause)happened.Current.Cause,
        Previous = happened.Previous is { } previous ? CommandResponses.ToProto(previous) : null,
    };

    private static ResponseHeader Header(RangeDescriptor range, ulong revision) =>
        new() { RangeId = range.Id.Value, Epoch = range.Epoch, Revision = revision };

    private static WatchEnded End(NodeError? error) => new()
    {
        Error = error is null ? null : Errors.ToProto(error),
        CompactRevision = error?.CompactRevision?.Value ?? 0,
    };
}
