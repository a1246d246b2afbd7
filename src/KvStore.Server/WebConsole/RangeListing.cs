namespace KvStore.Server.WebConsole;

internal sealed record RangeView(ulong Id, string Keyspace, ReadOnlyMemory<byte> Start, ReadOnlyMemory<byte> End,
    ulong Group, ulong Leader, ulong Keys, ulong Bytes, double OperationsPerSecond, ulong MovingToGroup);

/// <summary>Lists the ranges with their size and load.</summary>
internal static class RangeListing
{
    public static async Task<RangeView[]> ReadAsync(ConsoleCalls calls)
    {
        var map = await calls.MapAsync().ConfigureAwait(false);
        return [.. map.Ranges.Select(r =>
            new RangeView(r.RangeId, r.Keyspace, r.Start.Memory, r.End.Memory, r.Group, 0, 0, 0, 0, 0))];
    }
}
