using Google.Protobuf;
using Grpc.Core;
using KvStore.Client.Leases;
using KvStore.Client.Internal.Telemetry;
using KvStore.Client.Locks;
using KvStore.Protocol.V1.Locking;
using Lock = KvStore.Protocol.V1.Locking.Lock;

namespace KvStore.Client.Internal.Locks;

/// <summary>
/// The calls of the lock and election services. All are idempotent: the node identifies a repeated acquisition by its
/// lease, a repeated release by its fencing token, and a repeated proclamation by its number.
/// </summary>
internal sealed class LockCalls(KvClient client)
{
    /// <summary>
    /// The longest time that one call waits at a node. A longer wait consists of several calls, and the caller keeps
    /// its position in the lock's queue between them.
    /// </summary>
    private static readonly TimeSpan HoldMax = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan AnswerTime = TimeSpan.FromSeconds(3);
    private const string Keyspace = "system";
    private const int NameBytesMax = 1024, ValueBytesMax = 4096;

    private readonly RetryingCalls _calls = new(client);
    private readonly TimeProvider _time = client.Options.TimeProvider;

    /// <summary>Returns the options for granting a lease in the group that owns the lock.</summary>
    public static KvLeaseOptions Near(string name) =>
        new() { NearKey = KeyOf(name), Keyspace = Keyspace, IgnoresPrefix = true };

    /// <exception cref="KvInvalidArgumentException">The name is empty or too long, or the value is too
    /// large.</exception>
    public static void Check(string name, KvBytes value)
    {
        ArgumentNullException.ThrowIfNull(name);
        var bytes = Utf8Text.LengthOf(name, "lock name");
        if (bytes is 0 or > NameBytesMax)
            throw new KvInvalidArgumentException(
                $"The lock name has {bytes} bytes; it must have 1 to {NameBytesMax}.");
        if (value.Length > ValueBytesMax)
            throw new KvInvalidArgumentException($"The value has {value.Length} bytes; the limit is {ValueBytesMax}.");
    }

    /// <summary>
    /// Acquires a lock and returns its fencing token, or 0 if the wait timed out. After a timeout, the caller's entry
    /// in the lock's queue (its claim) keeps its position until the lease expires or is revoked.
    /// </summary>
    /// <param name="name">The name of the lock.</param>
    /// <param name="lease">The lease that owns the claim.</param>
    /// <param name="value">The value that other clients can read from the claim.</param>
    /// <param name="wait">The longest wait. Null waits until cancellation. Zero acquires the lock only if it is free,
    /// and does not join the queue.</param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    public Task<ulong> AcquireAsync(string name, KvLeaseId lease, KvBytes value, TimeSpan? wait,
        CancellationToken cancellationToken) =>
        CallTelemetry.TellAsync("lock.acquire", "",
            telemetry => AcquireAsync(telemetry, name, lease, value, wait, cancellationToken));

    private async Task<ulong> AcquireAsync(CallTelemetry? telemetry, string name, KvLeaseId lease, KvBytes value,
        TimeSpan? wait, CancellationToken cancellationToken)
    {
        var started = _time.GetTimestamp();
        while (true)
        {
            var left = wait is { } whole ? whole - _time.GetElapsedTime(started) : HoldMax;
            if (left < TimeSpan.Zero) left = TimeSpan.Zero;
            var hold = left < HoldMax ? left : HoldMax;
            var request = new AcquireLockRequest
            {
                Name = name, Lease = lease.Value, Value = UnsafeByteOperations.UnsafeWrap(value.Memory),
                WaitMs = (uint)Math.Ceiling(hold.TotalMilliseconds), WaitEnd = WaitEnd.KeepPlace,
            };
            var answer =
                await _calls.RepeatAsync(telemetry, $"acquire lock '{name}'", GroupOf(name),
                    hold + client.Options.Timeout,
                (invoker, options) => new Lock.LockClient(invoker).AcquireAsync(request, options).ResponseAsync,
                cancellationToken, attemptMax: hold + AnswerTime).ConfigureAwait(false);
            if (answer.Acquired) return answer.Token;
            if (left == TimeSpan.Zero) return 0;
        }
    }

    /// <summary>Adds a claim to the lock's queue, where it stays until its lease expires, and does not wait.</summary>
    public Task JoinQueueAsync(string name, KvLeaseId lease, KvBytes value, CancellationToken cancellationToken)
    {
        var request = new AcquireLockRequest
        {
            Name = name, Lease = lease.Value, Value = UnsafeByteOperations.UnsafeWrap(value.Memory),
            WaitMs = 1, WaitEnd = WaitEnd.KeepPlace,
        };
        return CallAsync("acquire", $"acquire lock '{name}'", name,
            (locks, options) => locks.AcquireAsync(request, options).ResponseAsync, cancellationToken);
    }

    public Task ReleaseAsync(string name, ulong token, CancellationToken cancellationToken) =>
        CallAsync("release", $"release lock '{name}'", name,
            (locks, options) =>
                locks.ReleaseAsync(new ReleaseLockRequest { Name = name, Token = token }, options).ResponseAsync,
                cancellationToken);

    public async Task<KvLockDescription> DescribeAsync(string name, int waitingMax, CancellationToken cancellationToken)
    {
        var request = new DescribeLockRequest { Name = name, WaitingLimit = (uint)waitingMax };
        var answer =
            await CallAsync("describe", $"describe lock '{name}'", name,
                (locks, options) => locks.DescribeAsync(request, options).ResponseAsync, cancellationToken)
                .ConfigureAwait(false);
        return ToDescription(name, answer);
    }

    /// <summary>Returns the next locks after a name, and whether more follow.</summary>
    public async Task<(IEnumerable<KvLockDescription> Locks, bool More)> ListAsync(string after,
        CancellationToken cancellationToken)
    {
        var request = new ListLocksRequest { After = after };
        var page = await CallAsync("list", "list locks", after,
            (locks, options) => locks.ListAsync(request, options).ResponseAsync, cancellationToken)
            .ConfigureAwait(false);
        return (page.Locks.Select(listed => ToDescription(listed.Name, listed.State)), page.More);
    }

    public Task ProclaimAsync(string name, ulong token, ulong number, KvBytes value,
        CancellationToken cancellationToken)
    {
        var request = new ProclaimRequest
        {
            Name = name, Token = token, Number = number, Value = UnsafeByteOperations.UnsafeWrap(value.Memory),
        };
        return ElectionAsync("proclaim", $"proclaim in election '{name}'", name,
            (elections, options) => elections.ProclaimAsync(request, options).ResponseAsync, cancellationToken);
    }

    public Task<LeaderResponse> LeaderAsync(string name, CancellationToken cancellationToken) =>
        ElectionAsync("leader", $"leader of election '{name}'", name,
            (elections, options) => elections.LeaderAsync(new LeaderRequest { Name = name }, options).ResponseAsync,
            cancellationToken);

    /// <summary>Opens a stream that observes an election. The attempt number selects the node.</summary>
    public AsyncServerStreamingCall<LeaderResponse> Observe(string name, int attempt,
        CancellationToken cancellationToken) =>
        new Election.ElectionClient(_calls.InvokerTo(_calls.AddressFor(GroupOf(name), attempt))).Observe(
            new LeaderRequest { Name = name }, new CallOptions().WithCancellationToken(cancellationToken));

    private Task<T> CallAsync<T>(string operation, string what, string name,
        Func<Lock.LockClient, CallOptions, Task<T>> send, CancellationToken cancellationToken) =>
        _calls.CallAsync($"lock.{operation}", what, GroupOf(name), client.Options.Timeout,
            (invoker, options) => send(new Lock.LockClient(invoker), options), cancellationToken);

    private Task<T> ElectionAsync<T>(string operation, string what, string name,
        Func<Election.ElectionClient, CallOptions, Task<T>> send, CancellationToken cancellationToken) =>
        _calls.CallAsync($"election.{operation}", what, GroupOf(name), client.Options.Timeout,
            (invoker, options) => send(new Election.ElectionClient(invoker), options), cancellationToken);

    private static KvBytes KeyOf(string name) => "lock/" + name;

    public ulong GroupOf(string name) =>
        client.Dispatcher.Topology.Current.Find(Keyspace, KeyOf(name).Memory.Span)?.Group.GroupId ?? 0;

    private static KvLockDescription ToDescription(string name, DescribeLockResponse state) =>
        new(name, state.Holder is { } holder ? ToClaim(holder) : null, state.Token, [.. state.Waiting.Select(ToClaim)],
            (long)state.WaitingCount, state.Group, [.. state.RegisteredGroups], [.. state.PendingGroups]);

    private static KvLockClaim ToClaim(Claimant claimant) =>
        new(new KvLeaseId(claimant.Lease), new KvBytes(claimant.Value.Memory));
}
