namespace KvStore.Protocol.Surveys;

/// <summary>
/// A period in which a node's WAL syncs were slow. The times use the clock of the process that collected the reports.
/// </summary>
/// <param name="IsStalled">A sync had not returned when the node answered.</param>
internal sealed record SlowDisk(ulong Node, DateTimeOffset Begin, DateTimeOffset End, long Syncs, TimeSpan Longest,
    bool IsStalled);
