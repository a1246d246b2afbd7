using KvStore.Protocol.V1;
using static KvStore.Jepsen.Limits.LimitClients;
using static KvStore.Jepsen.Limits.Refusals;

namespace KvStore.Jepsen.Limits.Fills;

/// <summary>
/// Tests the limits on the number of key intervals in a snapshot, and on the number of exports that can protect one
/// range's history from compaction at the same time.
/// </summary>
internal sealed class SnapshotHolds : ILimit
{
    private const int Intervals = 1000, Holds = 256;

    public async Task FillAsync(LimitClients clients)
    {
        await clients.Kv.SnapshotAsync(Snapshot(Intervals));
        await ExpectAsync(Invalid, $"limit is {Intervals}",
            () => clients.Kv.SnapshotAsync(Snapshot(Intervals + 1)).ResponseAsync);
        await RepeatAsync(Holds, 16, HoldAsync);
        await ExpectAsync(Exhausted, $"{Holds} exports", () => HoldAsync(Holds));

        Task HoldAsync(int number) => clients.Kv.HoldSnapshotAsync(
            new() { Snapshot = Snapshot(1), Id = (ulong)number + 1, TimeToLiveMs = 600_000 }).ResponseAsync;
    }

    private static SnapshotRequest Snapshot(int intervals) => new()
    {
        Intervals = { Enumerable.Range(0, intervals).Select(i => new KeyInterval { Key = Key($"held/{i}") }) },
    };
}
