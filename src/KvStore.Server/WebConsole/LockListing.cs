using Grpc.Core;
using KvStore.Protocol.V1.Locking;

namespace KvStore.Server.WebConsole;

/// <param name="RemainingMs">Null if the lease has ended meanwhile or belongs to another user.</param>
internal sealed record LeaseView(string Id, ulong? TtlMs, ulong? RemainingMs);

internal sealed record LockView(string Name, LeaseView? Holder, ReadOnlyMemory<byte> Value, string Token,
    ulong WaitingCount, string[] Waiting);

/// <param name="IsTruncated">True if there are more locks or leases than are listed.</param>
internal sealed record LocksView(LockView[] Locks, LeaseView[] Leases, bool IsTruncated);

/// <summary>Lists the locks and leases that the caller may see.</summary>
internal static class LockListing
{
    private const int RowsMax = 100;

    public static async Task<LocksView> ReadAsync(ConsoleCalls calls)
    {
        var locks = await calls.Locks.ListAsync(new() { Limit = RowsMax }, ConsoleCalls.Options);
        var request = new Protocol.V1.LeaseListRequest();
        var ids = new List<ulong>();
        do
        {
            var page = await calls.Leases.ListAsync(request, ConsoleCalls.Options);
            ids.AddRange(page.Leases);
            request.Resume = page.Next;
        }
        while (!request.Resume.IsEmpty && ids.Count <= RowsMax);

        // Asking for another user's lease would be refused and audited, so only listed leases are read.
        var holders = locks.Locks.Select(each => each.State.Holder?.Lease ?? 0).Intersect(ids);
        var leases = ids.Take(RowsMax).Union(holders).ToDictionary(id => id, id => LeaseAsync(calls, id));
        await Task.WhenAll(leases.Values).ConfigureAwait(false);
        return new LocksView([.. locks.Locks.Select(View)],
            [.. ids.Take(RowsMax).Select(id => leases[id].Result).Where(lease => lease.RemainingMs is not null)],
            locks.More || ids.Count > RowsMax);

        LockView View(ListedLock listed) => new(listed.Name,
            listed.State.Holder is { Lease: var id } ? leases.GetValueOrDefault(id)?.Result ?? Unknown(id) : null,
            listed.State.Holder?.Value.Memory ?? default, $"{listed.State.Token}", listed.State.WaitingCount,
            [.. listed.State.Waiting.Select(waiter => Unknown(waiter.Lease).Id)]);
    }

    private static async Task<LeaseView> LeaseAsync(ConsoleCalls calls, ulong id)
    {
        try
        {
            var lease = await calls.Leases.TimeToLiveAsync(new() { Lease = id }, ConsoleCalls.Options);
            return Unknown(id) with { TtlMs = lease.TtlMs, RemainingMs = lease.RemainingMs };
        }
        catch (RpcException e) when (e.StatusCode == StatusCode.NotFound)
        {
            return Unknown(id);
        }
    }

    private static LeaseView Unknown(ulong id) => new($"{id:x}", null, null);
}
