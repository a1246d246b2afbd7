using KvStore.StateMachine.History;
using KvStore.StateMachine.Ranges;
using KvStore.Storage.Engine;

namespace KvStore.Node.Backups;

/// <summary>
/// A page of writes from the history that a backup retains in a range. The writes are in order, and each has the
/// timestamp (in seconds) of its proposal.
/// </summary>
/// <param name="Changes">The writes. The page may end in the middle of a revision.</param>
/// <param name="More">Whether the requested revisions may contain further writes.</param>
internal sealed record ChangePage(List<(KeyValue Write, ulong Second)> Changes, bool More)
{
    public const int BytesByDefault = 1 << 20;
    private const int OverheadBytes = 64;

    /// <summary>The number of values per read. It is small, because each value may be as large as a page.</summary>
    private const int ReadTogether = 16;

    /// <summary>
    /// For each change, the lowest timestamp among that change and all later writes in the requested revisions.
    /// </summary>
    public ulong[] EarliestSeconds { get; private init; } = [];

    /// <summary>
    /// The timestamp, in seconds, of the newest write that a cross-range transaction has made in this range.
    /// </summary>
    public ulong TransactionSecond { get; private init; }

    /// <summary>
    /// Reads a page of the writes in the revisions after <paramref name="after"/> and up to <paramref name="through"/>,
    /// skipping the first <paramref name="skip"/> writes.
    /// </summary>
    /// <exception cref="NodeException">The revisions are not retained, or have no timestamp yet.</exception>
    public static async ValueTask<ChangePage> ReadAsync(OwnedRange owned, Revision after, ulong skip, Revision through,
        int bytesMax, IReadPacer? pacer)
    {
        var held = owned.Held;
        if (held.Floor is not { } floor || after < floor)
            throw new NodeException(NodeErrorCode.Compacted,
                $"the history after revision {after} is not retained, because no continuous backup has a retention "
                + "hold on it");
        if (through <= after) return new ChangePage([], More: false);
        if (through > owned.Store.Revision || held.SecondOf(through) == RetainedHistory.Undated)
            throw new NodeException(NodeErrorCode.FutureRevision,
                $"through: revision {through} is newer than any revision returned for a retention hold");
        using var cursor = owned.Store.ReadWrites(after);
        var (changes, bytes) = (new List<(KeyValue, ulong)>(), 0L);
        foreach (var write in Writes(cursor, skip, through))
        {
            var size = OverheadBytes + write.Key.Length + write.Value.Length;
            bytes += size;
            if (bytes > bytesMax && changes.Count > 0)
                return Dated(changes, held, through) with { More = true };
            changes.Add((write, held.SecondOf(write.Modified)));
            if (pacer is not null) await pacer.AdvanceAsync(size);
        }
        return Dated(changes, held, through);
    }

    private static ChangePage Dated(List<(KeyValue Write, ulong Second)> changes, RetainedHistory held,
        Revision through)
    {
        var earliest = new ulong[changes.Count];
        for (var i = changes.Count - 1; i >= 0; i--)
            earliest[i] = i + 1 < changes.Count ? Math.Min(changes[i].Second, earliest[i + 1])
                : held.EarliestSecond(new Revision(changes[i].Write.Modified.Value - 1), through);
        return new ChangePage(changes, More: false)
        {
            EarliestSeconds = earliest, TransactionSecond = held.TransactionSecond,
        };
    }

    private static IEnumerable<KeyValue> Writes(WriteCursor cursor, ulong skip, Revision through)
    {
        var values = new KeyValue[ReadTogether];
        for (var more = true; more;)
        {
            more = cursor.ReadPage(through);
            var skipped = (int)Math.Min(skip, (ulong)cursor.Count);
            skip -= (ulong)skipped;
            for (int next = skipped, read; next < cursor.Count; next += read)
            {
                read = cursor.Read([.. Enumerable.Range(next, Math.Min(ReadTogether, cursor.Count - next))], values,
                    largeMax: 1);
                for (var i = 0; i < read; i++) yield return values[i];
            }
        }
    }
}
