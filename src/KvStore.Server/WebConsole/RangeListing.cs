namespace KvStore.Server.WebConsole;

/// <summary>The statistics are null while no replica has reported them.</summary>
/// <param name="MovingToGroup">The target group of a running split, move or merge, or null.</param>
internal sealed record RangeView(ulong Id, string Keyspace, ReadOnlyMemory<byte> Start, ReadOnlyMemory<byte> End,
    ulong Group, ulong Leader, ulong? Keys, ulong? Bytes, double? OperationsPerSecond, ulong? MovingToGroup);

/// <summary>Lists the ranges with their size and load.</summary>
internal static class RangeListing
{
    public static async Task<RangeView[]> ReadAsync(ConsoleCalls calls) =>
    [
        .. from status in (await calls.Ranges.ListAsync(new(), ConsoleCalls.Options)).Ranges
        let range = status.Range
        select new RangeView(range.RangeId, range.Keyspace, range.Start.Memory, range.End.Memory, range.Group,
            status.LeaderNode, status.HasKeys ? status.Keys : null, status.HasBytes ? status.Bytes : null,
            status.HasOperationsPerSecond ? status.OperationsPerSecond : null, status.HandOff?.TargetGroup),
    ];
}
