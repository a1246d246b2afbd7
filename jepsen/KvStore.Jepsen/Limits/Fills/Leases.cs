using Grpc.Core;
using KvStore.Jepsen.Apis;
using KvStore.Protocol.V1;
using static KvStore.Jepsen.Limits.LimitClients;
using static KvStore.Jepsen.Limits.Refusals;

namespace KvStore.Jepsen.Limits.Fills;

/// <summary>
/// Tests the limits on a lease's TTL and on the size of a keep-alive request, and fills the lease table with long keys.
/// </summary>
internal sealed class Leases : ILimit
{
    private const int PerRequest = 1000, KeysPerLease = 64;
    private const string Full = "LeaseMebibytesMax";
    private ulong _lease;

    public async Task FillAsync(LimitClients clients)
    {
        await clients.Apis.EachAsync<INativeApi>(NodeApis.DefaultKeyspace, async api =>
        {
            await ExpectAsync(Invalid, "from 1000", () => api.GrantAsync(999));
            await ExpectAsync(Invalid, $"{TtlMillisecondsMax}", () => api.GrantAsync(TtlMillisecondsMax + 1));
        });
        var leases = new ulong[PerRequest + 1];
        await RepeatAsync(leases.Length, 64,
            async i => leases[i] = await clients.Apis.InTurn(i).GrantAsync(TtlMillisecondsMax));
        await RenewAsync(clients, leases[1..]);
        await ExpectAsync(Invalid, $"limit is {PerRequest}", () => RenewAsync(clients, leases));
        var transactions = clients.Sizes.LeaseMebibytes * (Mebibyte / KeyBytesMax) / KeysPerLease;
        await ExhaustAsync(Full, transactions, 4,
            i => AttachAsync(clients.Apis.InTurn(i), $"{i}", leases[i % leases.Length]));
        _lease = leases[0];
    }

    public Task CheckAsync(LimitClients clients) => clients.Apis.EachAsync<INativeApi>(NodeApis.DefaultKeyspace,
        api => ExpectAsync(Exhausted, Full, () => AttachAsync(api, "more", _lease)));

    private static Task AttachAsync(INativeApi api, string name, ulong lease) =>
        api.CommitAsync(Enumerable.Range(0, KeysPerLease).Select(i =>
            new TransactionOperation { Put = new() { Key = Key($"leased/{name}/{i}", KeyBytesMax), Lease = lease } }));

    private static async Task RenewAsync(LimitClients clients, ulong[] leases)
    {
        using var stream = clients.Leases.KeepAlive();
        await stream.RequestStream.WriteAsync(new() { Leases = { leases } });
        await stream.ResponseStream.MoveNext();
        ThrowIfAny(stream.ResponseStream.Current.Error);
    }
}
