using System.Collections.Immutable;
using KvStore.Raft;
using KvStore.StateMachine.Protos.State;
using KvStore.Storage.Engine;

namespace KvStore.StateMachine.History;

/// <summary>
/// The backups that hold a range's history, and the second of each write that one of them has not saved. Immutable.
/// </summary>
internal sealed record HeldHistory
{
    public const int HoldsMax = 8;

    /// <summary>Seconds with writes that may wait to be saved: more than a day. They are in each checkpoint.</summary>
    public const int MarksMax = 100_000;

    public const ulong Undated = 0;

    public static readonly HeldHistory None = new();

    private static readonly Comparer<Mark> ByRevision = Comparer<Mark>.Create((a, b) => a.After.CompareTo(b.After));

    /// <summary>Writes after a revision, up to that of the next mark, are of one second.</summary>
    private readonly record struct Mark(Revision After, ulong Second);

    public ImmutableList<HistoryHold> Holds { get; private init; } = [];

    /// <summary>History after this is needed; null: none is.</summary>
    public Revision? Floor { get; private init; }

    /// <summary>The newest that an entry has named. Never goes back, whatever the next leader's clock says.</summary>
    public ulong Second { get; private init; }

    /// <summary>The newest timestamp with which a transaction across ranges has written to the range.</summary>
    public ulong TransactionSecond { get; private init; }

    /// <summary>
    /// In order of revision, the first at or before <see cref="Floor"/>. Only the last may be undated: its writes get
    /// the next second that an entry names, so that no write passes for older than it is. The seconds are in order,
    /// except for those of transactions across groups.
    /// </summary>
    private ImmutableList<Mark> Marks { get; init; } = [];

    /// <summary>The second of what is written now; <see cref="Undated"/> while that is not known.</summary>
    public ulong Present => Marks[^1].Second;

    public HistoryHold? Find(string name) => Holds.Find(hold => hold.Name == name);

    /// <summary>When a revision after <see cref="Floor"/> was proposed, or <see cref="Undated"/>.</summary>
    public ulong SecondOf(Revision revision)
    {
        Invariant.That(revision > Floor, "only revisions under a retention hold have a timestamp");
        return Marks[MarkAtOrBefore(Marks, new Revision(revision.Value - 1))].Second;
    }

    /// <summary>The lowest timestamp of the revisions in (after, through], which must not be empty.</summary>
    public ulong EarliestSecond(Revision after, Revision through)
    {
        var earliest = SecondOf(after.Next);
        for (var i = MarkAtOrBefore(Marks, after) + 1; i < Marks.Count && Marks[i].After < through; i++)
            earliest = Math.Min(earliest, Marks[i].Second);
        return earliest;
    }

    /// <summary>
    /// A transaction across ranges is about to write the next revision. That revision gets the transaction's timestamp
    /// even if the range is further already, and the revisions after it continue with the range's own.
    /// </summary>
    public HeldHistory DatedForTransaction(ulong second, Revision newest)
    {
        if (Floor is null || second == Undated) return this;
        var dated = Dated(second, newest);
        if (dated.Floor is null) return dated;
        if (second > dated.TransactionSecond) dated = dated with { TransactionSecond = second };
        if (second == dated.Present) return dated;
        var marks = dated.Marks[^1].After == newest ? dated.Marks.RemoveAt(dated.Marks.Count - 1) : dated.Marks;
        if (marks.IsEmpty || marks[^1].Second != second) marks = marks.Add(new Mark(newest, second));
        return dated with { Marks = marks.Add(new Mark(newest.Next, dated.Present)) };
    }

    /// <summary>An entry begins, which names a second or none.</summary>
    public HeldHistory Dated(ulong named, Revision newest)
    {
        var second = named == Undated ? Undated : Math.Max(named, Second);
        if (Floor is not { } floor || second == Present) return this;
        var last = Marks[^1];
        var dated = this with
        {
            Second = Math.Max(second, Second),
            Marks = last.Second == Undated || last.After == newest
                ? Marks.SetItem(Marks.Count - 1, last with { Second = second }) : Marks.Add(new Mark(newest, second)),
        };
        return dated.Marks.Count > MarksMax ? dated.CompactedTo(floor.Next) : dated;
    }

    /// <summary>With a hold in the place of the one of its name.</summary>
    public HeldHistory With(HistoryHold hold) =>
        With(Find(hold.Name) is { } before ? Holds.Replace(before, hold) : Holds.Add(hold));

    public HeldHistory Without(string name) => With(Holds.RemoveAll(hold => hold.Name == name));

    /// <summary>Holds below the revision are lost.</summary>
    public HeldHistory CompactedTo(Revision revision) =>
        Floor < revision
            ? With(Holds.ConvertAll(hold => hold.Saved < revision ? hold with { IsLost = true } : hold)) : this;

    /// <summary>All holds are lost, so their backups must start again with a full backup.</summary>
    public HeldHistory Lost() => CompactedTo(new Revision(ulong.MaxValue));

    /// <summary>The holds of a range that is merged from two, and has no history up to the revision.</summary>
    public static HeldHistory Merge(HeldHistory lower, HeldHistory upper, Revision revision)
    {
        var holds = lower.Holds.Concat(upper.Holds).GroupBy(hold => hold.Name).Select(same => same.First() with
        {
            Run = same.Max(hold => hold.Run), SavedSecond = same.Min(hold => hold.SavedSecond),
            IsLost = same.Count(hold => !hold.IsLost && hold.Saved == revision && hold.Log == same.First().Log) < 2,
        });
        return new HeldHistory
        {
            Second = Math.Max(lower.Second, upper.Second),
            TransactionSecond = Math.Max(lower.TransactionSecond, upper.TransactionSecond),
        }.With([.. holds]);
    }

    public HeldHistoryState? Capture() => Holds.IsEmpty ? null : new HeldHistoryState
    {
        Holds =
        {
            Holds.Select(hold => new HistoryHoldState
            {
                Name = hold.Name, Log = hold.Log, Run = hold.Run, SavedRevision = hold.Saved.Value,
                SavedSecond = hold.SavedSecond, Lost = hold.IsLost, FollowsMoves = hold.FollowsMoves,
                FollowsKeyspaces = hold.FollowsKeyspaces,
            }),
        },
        Second = Second, TransactionSecond = TransactionSecond,
        MarkRevisions = { Marks.Select(mark => mark.After.Value) },
        MarkSeconds = { Marks.Select(mark => mark.Second) },
    };

    public static HeldHistory From(HeldHistoryState? state)
    {
        if (state is null) return None;
        var marks = state.MarkRevisions.Zip(state.MarkSeconds, (after, at) => new Mark(new Revision(after), at));
        var dates =
            new HeldHistory { Second = state.Second, TransactionSecond = state.TransactionSecond, Marks = [.. marks] };
        return dates.With([.. state.Holds.Select(hold =>
            new HistoryHold(hold.Name, hold.Log, hold.Run, new Revision(hold.SavedRevision), hold.SavedSecond,
                hold.Lost) { FollowsMoves = hold.FollowsMoves, FollowsKeyspaces = hold.FollowsKeyspaces })]);
    }

    private HeldHistory With(ImmutableList<HistoryHold> holds)
    {
        if (holds.Where(hold => !hold.IsLost).MinBy(hold => hold.Saved.Value) is not { Saved: var floor })
            return None with { Holds = holds };
        var marks = Marks.IsEmpty ? [new Mark(floor, Undated)] : Marks.RemoveRange(0, MarkAtOrBefore(Marks, floor));
        return this with { Holds = holds, Floor = floor, Marks = marks };
    }

    private static int MarkAtOrBefore(ImmutableList<Mark> marks, Revision revision)
    {
        var found = marks.BinarySearch(new Mark(revision, Undated), ByRevision);
        return found >= 0 ? found : ~found - 1;
    }
}
