using System.Collections.Immutable;
using KvStore.StateMachine.Protos.State;
using KvStore.Storage.Engine;

namespace KvStore.StateMachine.History;

/// <summary>
/// The snapshot holds of one range, which retain the history that exports and full backups are reading. A hold expires
/// unless its client renews it, so a crashed client cannot retain history for long. An expired hold has no effect and
/// is removed by a later command. Immutable.
/// </summary>
internal sealed class SnapshotHolds
{
    public static readonly SnapshotHolds None = new([]);

    private readonly ImmutableArray<Hold> _holds;

    private SnapshotHolds(ImmutableArray<Hold> holds) => _holds = holds;

    /// <param name="Id">A random id that the client chooses.</param>
    /// <param name="Revision">The oldest revision that stays readable. It is never below the compaction
    /// revision.</param>
    /// <param name="Deadline">The group time at which the hold expires.</param>
    private readonly record struct Hold(ulong Id, Revision Revision, ulong Deadline);

    /// <summary>The oldest revision that must stay readable at a group time, or null if there is none.</summary>
    public Revision? FloorAt(ulong now)
    {
        Revision? floor = null;
        foreach (var hold in _holds)
            if (hold.Deadline > now && (floor is null || hold.Revision < floor)) floor = hold.Revision;
        return floor;
    }

    /// <summary>Adds a hold at the newest revision, or moves the deadline of the hold with this id.</summary>
    /// <returns>Null if the range already has <paramref name="holdsMax"/> other holds.</returns>
    public SnapshotHolds? With(ulong id, Revision newest, ulong deadline, ulong now, uint holdsMax)
    {
        var kept = _holds.RemoveAll(hold => hold.Deadline <= now && hold.Id != id);
        if (kept.Any(hold => hold.Id == id))
            return new([.. kept.Select(hold => hold.Id == id ? hold with { Deadline = deadline } : hold)]);
        return kept.Length < holdsMax ? new(kept.Add(new Hold(id, newest, deadline))) : null;
    }

    public SnapshotHolds Without(ulong id) => Without(hold => hold.Id == id);

    /// <summary>Removes the holds whose revision can no longer be read.</summary>
    public SnapshotHolds CompactedTo(Revision revision) => Without(hold => hold.Revision < revision);

    public IEnumerable<SnapshotHoldState> Capture() => _holds.Select(hold =>
        new SnapshotHoldState { Id = hold.Id, Revision = hold.Revision.Value, DeadlineUs = hold.Deadline });

    public static SnapshotHolds From(IEnumerable<SnapshotHoldState> states) =>
        new([.. states.Select(state => new Hold(state.Id, new Revision(state.Revision), state.DeadlineUs))]);

    private SnapshotHolds Without(Predicate<Hold> condition) =>
        _holds.RemoveAll(condition) is var kept && kept.Length < _holds.Length ? new(kept) : this;
}
