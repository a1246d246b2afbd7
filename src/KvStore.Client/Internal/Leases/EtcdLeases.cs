using System.Runtime.CompilerServices;
using Grpc.Core;
using KvStore.Client.Leases;
using KvStore.Protocol.V1;

namespace KvStore.Client.Internal.Leases;

/// <inheritdoc/>
internal sealed class EtcdLeases(LeaseCalls calls, string keyspace) : IKvEtcdLeases
{
    public async Task<KvLeaseId> GrantUnattendedAsync(TimeSpan timeToLive,
        CancellationToken cancellationToken = default)
    {
        var request = new LeaseGrantRequest
        {
            Keyspace = keyspace, InKeyspace = true, TtlMs = (ulong)Math.Max(0, timeToLive.TotalMilliseconds),
        };
        return new KvLeaseId((await CallAsync("grant", (leases, call) => leases.GrantAsync(request, call),
            cancellationToken).ConfigureAwait(false)).Lease);
    }

    public async Task<KvLeaseStatus> TimeToLiveAsync(KvLeaseId lease, CancellationToken cancellationToken = default)
    {
        var request = new LeaseTimeToLiveRequest { Keyspace = keyspace, Lease = lease.Value };
        var answer = await CallAsync("time_to_live", (leases, call) => leases.TimeToLiveAsync(request, call),
            cancellationToken).ConfigureAwait(false);
        return new KvLeaseStatus(lease, TimeSpan.FromMilliseconds(answer.TtlMs),
            TimeSpan.FromMilliseconds(answer.RemainingMs), []);
    }

    public async IAsyncEnumerable<KvLeaseId> ListAsync(
        [EnumeratorCancellation] CancellationToken cancellationToken = default)
    {
        var request = new LeaseListRequest { Keyspace = keyspace };
        do
        {
            var page = await CallAsync("list", (leases, call) => leases.ListAsync(request, call), cancellationToken)
                .ConfigureAwait(false);
            foreach (var lease in page.Leases) yield return new KvLeaseId(lease);
            request.Resume = page.Next;
        }
        while (!request.Resume.IsEmpty);
    }

    private Task<T> CallAsync<T>(string operation, Func<Lease.LeaseClient, CallOptions, AsyncUnaryCall<T>> send,
        CancellationToken cancellationToken) =>
        calls.CallAsync(operation, $"leases of the keyspace '{keyspace}'", group: 0, timeout: null,
            (leases, call) => send(leases, call).ResponseAsync, cancellationToken);
}
