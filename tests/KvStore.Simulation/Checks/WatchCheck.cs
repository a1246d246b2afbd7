using System.Text;
using KvStore.Node;
using KvStore.Node.Watches;
using KvStore.StateMachine;

namespace KvStore.Simulation.Checks;

/// <summary>
/// Compares every watch with the committed writes. Events must arrive in order, exactly once and grouped by revision,
/// even across resumptions. Their values, create revisions, versions and previous values must match the writes. A
/// filter must omit exactly the events that it names. A bookmark (a progress notification) must never be ahead of the
/// delivered events. A watch without a start revision must start after all acknowledged writes.
/// </summary>
internal sealed class WatchCheck(Findings findings, CommittedWrites log)
{
    public const string Name = "watch";

    /// <summary>
    /// A node should refuse a watch that starts more than this many revisions after the newest revision in
    /// <c>CommittedWrites</c>. That record lags behind the cluster, but never by this many revisions.
    /// </summary>
    private const ulong FarAhead = 50_000;

    private readonly List<WatchLeg> _legs = [];

    public long Events => _legs.Sum(leg => (long)leg.Told.Count);
    public long Resumed { get; private set; }
    public long Compacted { get; private set; }

    public WatchLeg Begin(RangeId range, WatchQuery query, string name)
    {
        var leg = new WatchLeg(range, query, name);
        _legs.Add(leg);
        return leg;
    }

    /// <summary>
    /// Records that a node has started or resumed the watch. The node may report a later start than was requested if a
    /// merge has skipped revisions. <see cref="Finish"/> still expects every write from the requested revision on.
    /// </summary>
    public void Opened(WatchLeg leg, ulong first, ulong acknowledged)
    {
        if (leg.First != 0)
        {
            Resumed++;
            if (first <= leg.Position) Wrong(leg, $"it was resumed at {first} and not behind {leg.Position}");
            return;
        }
        if (first > log.NewestOf(leg.Range) + FarAhead)
            Wrong(leg,
                $"it begins at {first}, which is far ahead of {log.NewestOf(leg.Range)}, instead of being refused");
        if (leg.Query.From is { } asked && first < asked.Value)
            Wrong(leg, $"it begins at {first} and not at {asked}, as asked");
        if (leg.Query.From is null && first <= acknowledged)
            Wrong(leg, $"it begins at {first}, though {acknowledged} had been acknowledged before it was asked for");
        leg.First = leg.Query.From?.Value ?? first;
        leg.Position = leg.First - 1;
    }

    /// <summary>Records a batch that has arrived at the client.</summary>
    public void Told(WatchLeg leg, WatchBatch piece)
    {
        var last = leg.Position;
        if (piece.Revision.Value < last) Wrong(leg, $"it goes back from {last} to {piece.Revision}");
        foreach (var happened in piece.Events)
        {
            var revision = happened.Revision.Value;
            if (revision <= leg.Position)
                Wrong(leg,
                    $"it tells revision {revision} after it had told all up to {leg.Position}: twice, late, or in "
                    + "parts");
            if (revision < last) Wrong(leg, $"it tells revision {revision} after {last}");
            if (revision > piece.Revision.Value) Wrong(leg, $"a piece up to {piece.Revision} tells {revision}");
            last = revision;
            var current = happened.Current;
            leg.Told.Add(
                new CommittedWrite(revision, Text(current.Key), current.Deleted ? null : Text(current.Value),
                    current.Create.Value, current.Version,
                    happened.Previous is { } previous ? Text(previous.Value) : null));
        }
        leg.Position = piece.Revision.Value;
    }

    public void Refused(WatchLeg leg, ulong asked, NodeError error)
    {
        if (error.Code == NodeErrorCode.Compacted) Compacted++;
        if (error.Code == NodeErrorCode.Compacted
            && (error.CompactRevision is not { } compacted || compacted.Value < asked))
            Wrong(leg,
                $"revision {asked} is said to be compacted, but the compaction revision is {error.CompactRevision}");
        if (error.Code == NodeErrorCode.FutureRevision && leg.First != 0)
            Wrong(leg, $"revision {asked} is said to be in the future, though all before it was told");
        if (error.Code is NodeErrorCode.InvalidArgument or NodeErrorCode.Internal or NodeErrorCode.NotFound)
            Wrong(leg, $"{error.Code}: {error.Message}");
    }

    /// <summary>
    /// Checks that each watch has received exactly the committed writes that match its query. Call this after the last
    /// event.
    /// </summary>
    public void Finish()
    {
        foreach (var leg in _legs)
        {
            if (leg.First == 0) continue;
            if (leg.Position > log.NewestOf(leg.Range) && leg.Position >= leg.First)
                Wrong(leg, $"it is at revision {leg.Position}, but only {log.NewestOf(leg.Range)} were committed");
            var expected =
                log.Of(leg.Range)
                    .Where(write => write.Revision >= leg.First && write.Revision <= leg.Position && leg.Wants(write))
                .Select(write => leg.Query.Previous == PreviousValueMode.Included
                ? write : write with { Previous = null })
                .ToList();
            for (var i = 0; i < Math.Max(expected.Count, leg.Told.Count); i++)
            {
                var (wanted, told) = (expected.ElementAtOrDefault(i), leg.Told.ElementAtOrDefault(i));
                if (wanted == told) continue;
                Wrong(leg, $"event {i} is {told?.ToString() ?? "missing"} instead of {wanted?.ToString() ?? "none"}");
                return;
            }
        }
    }

    public void Wrong(WatchLeg leg, string what) => findings.Report(Name, $"{leg}: {what}");

    private static string Text(ReadOnlyMemory<byte> bytes) => Encoding.UTF8.GetString(bytes.Span);
}

/// <summary>One watch of a client, including its resumptions at other nodes.</summary>
internal sealed class WatchLeg(RangeId range, WatchQuery query, string name)
{
    /// <summary>The range that owned the watched keys when the watch was last opened.</summary>
    public RangeId Range { get; set; } = range;

    public WatchQuery Query => query;

    /// <summary>The first revision of the watch, or 0 if no node has started it yet.</summary>
    public ulong First { get; set; }

    /// <summary>The revision up to which all events have been delivered.</summary>
    public ulong Position { get; set; }

    /// <summary>Whether the undelivered events were compacted, or the client has cancelled the watch.</summary>
    public bool IsOver { get; set; }

    public List<CommittedWrite> Told { get; } = [];

    public bool Wants(CommittedWrite write)
    {
        var key = Encoding.UTF8.GetBytes(write.Key);
        return key.AsSpan().SequenceCompareTo(query.Start.Span) >= 0
            && (query.End.IsEmpty || key.AsSpan().SequenceCompareTo(query.End.Span) < 0)
            && query.Kinds.HasFlag(write.Value is null ? WatchKinds.Deletes : WatchKinds.Puts);
    }

    public override string ToString() =>
        $"{name} of range {Range} from {query.From?.ToString() ?? "now"}, at {Position}";
}
