using KvStore.StateMachine.History;
using KvStore.StateMachine.Ranges;
using KvStore.Storage.Engine;

namespace KvStore.Node.Backups;

/// <summary>Writes of a range that a backup holds, in order, each with the second in which it was proposed.</summary>
/// <param name="Changes">May end within a revision.</param>
/// <param name="More">Whether there may be more of what was asked for.</param>
internal sealed record ChangePage(List<(KeyValue Write, ulong Second)> Changes, bool More)
{
    public const int BytesByDefault = 1 << 20;
    private const int OverheadBytes = 64;

    /// <summary>Few, since each may be as large as a page.</summary>
    private const int ReadTogether = 16;

    /// <summary>For each change, the lowest second of it and of all later writes that were asked for.</summary>
    public ulong[] EarliestSeconds { get; private init; } = [];

    /// <summary>No write with a later second belongs to a transaction across ranges.</summary>
    public ulong TransactionSecond { get; private init; }

    /// <summary>The first writes after one revision and up to another, but for the first so many.</summary>
    /// <exception cref="NodeException">They are not held, or not dated yet.</exception>
    public static ChangePage Read(OwnedRange owned, Revision after, ulong skip, Revision through, int bytesMax)
    {
        if (owned.Held.Floor is not { } floor || after < floor)
            throw new NodeException(
                new NodeError(NodeErrorCode.Compacted,
                    $"the history after revision {after} is not retained, because no continuous backup has a retention "
                    + "hold on it"));
        if (through <= after) return new ChangePage([], More: false);
        if (through > owned.Store.Revision || owned.Held.SecondOf(through) == HeldHistory.Undated)
            throw new NodeException(
                new NodeError(NodeErrorCode.FutureRevision,
                    $"through: revision {through} is newer than any revision returned for a retention hold"));
        using var cursor = owned.Store.ReadWrites(after);
        var (changes, bytes) = (new List<(KeyValue, ulong)>(), 0L);
        foreach (var write in Writes(cursor, skip, through))
        {
            bytes += OverheadBytes + write.Key.Length + write.Value.Length;
            if (bytes > bytesMax && changes.Count > 0)
                return Dated(changes, owned.Held, through) with { More = true };
            changes.Add((write, owned.Held.SecondOf(write.Modified)));
        }
        return Dated(changes, owned.Held, through);
    }

    private static ChangePage Dated(List<(KeyValue Write, ulong Second)> changes, HeldHistory held, Revision through)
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
