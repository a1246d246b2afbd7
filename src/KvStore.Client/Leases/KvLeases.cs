using System.Runtime.CompilerServices;
using Google.Protobuf;
using KvStore.Client.Internal;
using KvStore.Client.Internal.Leases;
using KvStore.Protocol.V1;

namespace KvStore.Client.Leases;

/// <summary>
/// Grants and manages leases. A lease has a time to live (TTL). When it expires or is revoked, the keys that were
/// attached to it with <see cref="KvWriteOptions.Lease"/> are deleted. Thread-safe.
/// </summary>
public sealed class KvLeases : IKvLeases
{
    /// <summary>The shortest time to live: 1 s.</summary>
    public static readonly TimeSpan TimeToLiveMin = TimeSpan.FromSeconds(1);

    /// <summary>The longest time to live: 9,000,000,000 s.</summary>
    public static readonly TimeSpan TimeToLiveMax = TimeSpan.FromSeconds(9_000_000_000);

    private readonly KvClient _client;
    private readonly LeaseCalls _calls;
    private readonly LeaseKeepers _keepers;

    internal KvLeases(KvClient client)
    {
        _client = client;
        _calls = new LeaseCalls(client);
        _keepers = new LeaseKeepers(client, _calls);
    }

    /// <summary>
    /// Creates the lease API for a view of a client. The view and the original client share the lease renewal.
    /// </summary>
    internal KvLeases(KvClient view, KvLeases origin) =>
        (_client, _calls, _keepers) = (view, origin._calls, origin._keepers);

    internal bool IsClosed => _client.IsDisposed;

    /// <summary>Grants a lease that is renewed automatically until it is disposed, which revokes it.</summary>
    /// <param name="timeToLive">How long the lease lasts without a renewal, from <see cref="TimeToLiveMin"/> to
    /// <see cref="TimeToLiveMax"/>.</param>
    /// <param name="options">The options, or null for the defaults.</param>
    /// <param name="cancellationToken">Cancels the call. If a lease was already granted, it expires after its
    /// TTL.</param>
    /// <exception cref="KvInvalidArgumentException">The time to live is outside the limits.</exception>
    /// <exception cref="KvUnavailableException">No node responded before the timeout.</exception>
    /// <exception cref="KvResourceExhaustedException">The group's leases have reached their memory limit.</exception>
    public async Task<KvLease> GrantAsync(TimeSpan timeToLive, KvLeaseOptions? options = null,
        CancellationToken cancellationToken = default)
    {
        var (id, sent) = await SendGrantAsync(timeToLive, options ?? new(), cancellationToken).ConfigureAwait(false);
        return new KvLease(new RenewedLease(this, _keepers.Of(id), LeaseClock.Of(_client), id, timeToLive, sent));
    }

    /// <summary>Grants a lease that is not renewed automatically. Renew it with <see cref="KeepAliveAsync"/>.</summary>
    /// <inheritdoc cref="GrantAsync"/>
    public async Task<KvLeaseId> GrantUnattendedAsync(TimeSpan timeToLive, KvLeaseOptions? options = null,
        CancellationToken cancellationToken = default) =>
        (await SendGrantAsync(timeToLive, options ?? new(), cancellationToken).ConfigureAwait(false)).Id;

    /// <summary>Renews a lease once, which restarts its full time to live.</summary>
    /// <exception cref="KvLeaseNotFoundException">The lease does not exist, has expired or was revoked.</exception>
    /// <exception cref="KvUnavailableException">No node responded before the timeout.</exception>
    public Task KeepAliveAsync(KvLeaseId lease, CancellationToken cancellationToken = default) =>
        _calls.KeepAliveAsync(Checked(lease), cancellationToken);

    /// <summary>
    /// Revokes a lease and deletes its keys. Once the call has returned, no group accepts a put with the lease.
    /// </summary>
    /// <exception cref="KvLeaseNotFoundException">The lease does not exist, has expired or was revoked.</exception>
    /// <exception cref="KvUnavailableException">No node responded before the timeout.</exception>
    public async Task RevokeAsync(KvLeaseId lease, CancellationToken cancellationToken = default)
    {
        if (await _calls.RevokeAsync(Checked(lease), cancellationToken).ConfigureAwait(false) == RevokeOutcome.NotThere)
            throw new KvLeaseNotFoundException($"revoke lease {lease}: the lease does not exist or has expired");
    }

    /// <summary>Returns the remaining time to live of a lease, and optionally its keys.</summary>
    /// <param name="lease">The lease's id.</param>
    /// <param name="content">Whether to list the attached keys.</param>
    /// <param name="cancellationToken">Cancels the call.</param>
    /// <exception cref="KvLeaseNotFoundException">The lease does not exist, has expired or was revoked.</exception>
    /// <exception cref="KvUnavailableException">No node responded before the timeout.</exception>
    public async Task<KvLeaseStatus> TimeToLiveAsync(KvLeaseId lease, KvLeaseContent content = KvLeaseContent.Times,
        CancellationToken cancellationToken = default)
    {
        var request = new LeaseTimeToLiveRequest
        {
            Lease = Checked(lease).Value, Keys = content == KvLeaseContent.TimesAndKeys,
        };
        var answer =
            await _calls.CallAsync("time_to_live", $"lease {lease}", LeaseCalls.GroupOf(lease), null,
                (leases, options) => leases.TimeToLiveAsync(request, options).ResponseAsync, cancellationToken)
                .ConfigureAwait(false);
        var prefix = _client.KeyPrefix;
        return new KvLeaseStatus(lease, TimeSpan.FromMilliseconds(answer.TtlMs),
            TimeSpan.FromMilliseconds(answer.RemainingMs),
            [.. answer.Keys.Where(key => prefix.Covers(key.Key.Memory))
                .Select(key => new KvLeaseKey(key.Keyspace, prefix.Strip(new KvBytes(key.Key.Memory))))]);
    }

    /// <summary>
    /// Lists the live leases, group by group. Each group's part is linearizable, but the whole list is not a single
    /// snapshot.
    /// </summary>
    /// <exception cref="KvUnavailableException">No node responded before the timeout.</exception>
    public IAsyncEnumerable<KvLeaseId> ListAsync(CancellationToken cancellationToken = default) =>
        ListInGroupAsync(0, cancellationToken);

    /// <summary>
    /// Lists the live leases that one Raft group owns. The call succeeds even if other groups are unavailable.
    /// </summary>
    /// <param name="group">The id of a data group, or 0 for all groups.</param>
    /// <param name="cancellationToken">Cancels the calls.</param>
    /// <exception cref="KvUnavailableException">The group did not respond before the timeout.</exception>
    public async IAsyncEnumerable<KvLeaseId> ListInGroupAsync(ulong group,
        [EnumeratorCancellation] CancellationToken cancellationToken = default)
    {
        var resume = ByteString.Empty;
        do
        {
            var request = new LeaseListRequest { Resume = resume, Group = group };
            var page =
                await _calls.CallAsync("list", "list leases", 0, null,
                    (leases, options) => leases.ListAsync(request, options).ResponseAsync, cancellationToken)
                    .ConfigureAwait(false);
            foreach (var lease in page.Leases) yield return new KvLeaseId(lease);
            resume = page.Next;
        }
        while (!resume.IsEmpty);
    }

    /// <summary>Returns the leases of an etcd keyspace, which the other methods do not list.</summary>
    public IKvEtcdLeases InKeyspace(string keyspace)
    {
        ArgumentException.ThrowIfNullOrEmpty(keyspace);
        return new EtcdLeases(_calls, keyspace);
    }

    internal Task RevokeIfThereAsync(KvLeaseId lease, CancellationToken cancellationToken = default) =>
        _calls.RevokeAsync(lease, cancellationToken);

    /// <summary>
    /// Tries to revoke a lost lease for a tenth of the timeout, and only logs a failure. An outage is the usual cause
    /// of a loss, and must not delay the caller for another timeout.
    /// </summary>
    internal async Task RevokeBrieflyAsync(KvLeaseId lease)
    {
        using var limit = new CancellationTokenSource(_client.Options.Timeout / 10, _client.Options.TimeProvider);
        try
        {
            await RevokeIfThereAsync(lease, limit.Token).ConfigureAwait(false);
        }
        catch (Exception e) when (e is KvException or OperationCanceledException or ObjectDisposedException)
        {
            LeaseLogMessages.LostLeaseLeft(_client.Dispatcher.Log, lease, e.Message);
        }
    }

    /// <returns>The lease id, and the timestamp at which the successful request was sent.</returns>
    private async Task<(KvLeaseId Id, long Sent)> SendGrantAsync(TimeSpan timeToLive, KvLeaseOptions options,
        CancellationToken cancellationToken)
    {
        if (timeToLive < TimeToLiveMin || timeToLive > TimeToLiveMax)
            throw new KvInvalidArgumentException(
                $"grant lease: the time to live is {timeToLive}; it must be from 1 s to 9,000,000,000 s.");
        if (options.Keyspace is { } keyspace) Utf8Text.LengthOf(keyspace, "keyspace name");
        var near = options.IgnoresPrefix ? options.NearKey : _client.KeyPrefix.Add(options.NearKey);
        var request = new LeaseGrantRequest
        {
            TtlMs = (ulong)timeToLive.TotalMilliseconds,
            NearKey = UnsafeByteOperations.UnsafeWrap(near.Memory),
            Keyspace = options.Keyspace ?? _client.Options.DefaultKeyspace,
            EndsWithKeys = options.EndsWithKeys,
        };
        var sent = 0L;
        var answer = await _calls.CallAsync("grant", "grant lease", 0, options.Timeout, (leases, call) =>
        {
            sent = LeaseClock.Of(_client).GetTimestamp();
            return leases.GrantAsync(request, call).ResponseAsync;
        }, cancellationToken).ConfigureAwait(false);
        return (new KvLeaseId(answer.Lease), sent);
    }

    private static KvLeaseId Checked(KvLeaseId lease) =>
        lease.IsNone ? throw new KvInvalidArgumentException("The lease id must not be 0.") : lease;
}
