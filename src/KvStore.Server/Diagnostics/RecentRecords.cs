namespace KvStore.Server.Diagnostics;

/// <summary>
/// The newest records in bounded memory. Each kind has its own limit, so a flood of stalls or log lines never displaces
/// an election. Not thread-safe.
/// </summary>
internal sealed class RecentRecords
{
    public const int PerKindMax = 1000;
    private const int CharactersPerKindMax = 200_000;

    private readonly SortedDictionary<JournalKind, (Queue<JournalRecord> Records, int Characters)> _kinds = [];

    public int Count => _kinds.Values.Sum(kind => kind.Records.Count);

    public void Add(JournalRecord record)
    {
        var (records, characters) = _kinds.TryGetValue(record.Kind, out var kind) ? kind : (new(), 0);
        records.Enqueue(record);
        characters += record.Message.Length;
        while (records.Count > PerKindMax || characters > CharactersPerKindMax)
            characters -= records.Dequeue().Message.Length;
        _kinds[record.Kind] = (records, characters);
    }

    /// <summary>The records of each kind, in the order in which they were added.</summary>
    public List<JournalRecord> ToList() => [.. _kinds.Values.SelectMany(kind => kind.Records)];
}
