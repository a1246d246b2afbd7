using System.ComponentModel;

namespace KvStore.Client.History;

/// <summary>
/// All writes of a range with their seconds, kept until they are saved: what a running backup is made of. Needs cluster
/// version 2. Thread-safe; each call may be repeated.
/// </summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public interface IKvHistory
{
    /// <summary>
    /// Has a range keep its history from the returned revision on, in the place of what it kept under that name.
    /// </summary>
    /// <exception cref="KvPreconditionFailedException">A greater run has the name, or 8 others hold it.</exception>
    Task<KvHistoryMark> BeginAsync(KvRangePlace range, KvHistoryHold hold,
        CancellationToken cancellationToken = default);

    /// <summary>Lets history go as far as it is saved, and tells how far the range is.</summary>
    /// <exception cref="KvNotFoundException">Nothing is held for that log.</exception>
    /// <exception cref="KvCompactedException">More waited than the nodes keep.</exception>
    /// <exception cref="KvPreconditionFailedException">A greater run has the name.</exception>
    Task<KvHistoryMark> AdvanceAsync(KvRangePlace range, KvHistoryHold hold, KvHistoryMark saved,
        CancellationToken cancellationToken = default);

    /// <summary>The writes after one revision and up to one that <see cref="AdvanceAsync"/> told, in order.</summary>
    /// <exception cref="KvCompactedException">They are not held.</exception>
    IAsyncEnumerable<KvChange> ReadAsync(KvRangePlace range, ulong after, ulong through,
        CancellationToken cancellationToken = default);

    /// <summary>Ends the holds of a name on all ranges. False: there was none.</summary>
    Task<bool> ReleaseAsync(string name, CancellationToken cancellationToken = default);
}
