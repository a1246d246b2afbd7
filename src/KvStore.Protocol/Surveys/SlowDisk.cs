namespace KvStore.Protocol.Surveys;

/// <summary>A period in which a node's syncs of its log were slow, by the clock of the survey's caller.</summary>
/// <param name="IsStalled">A sync had not returned when the node answered.</param>
internal sealed record SlowDisk(ulong Node, DateTimeOffset Begin, DateTimeOffset End, long Syncs, TimeSpan Longest,
    bool IsStalled);
