using KvStore.Client.Internal.Locks;
using KvStore.Client.Locks;

namespace KvStore.Client.Elections;

/// <summary>
/// The leadership of an election. It lasts until it is resigned, disposed or <see cref="Lost"/>. Pass
/// <see cref="Fence"/> with writes that only the leader may make. Thread-safe.
/// </summary>
public sealed class KvLeadership : IAsyncDisposable
{
    /// <summary>The calls to the cluster, or null if a test created this leadership without a cluster.</summary>
    private readonly LockCalls? _calls;
    private readonly KvLock _held;
    private ulong _proclamations;

    /// <summary>
    /// Creates a leadership without a cluster, for tests. <see cref="KvElections.CampaignAsync"/> returns real ones.
    /// </summary>
    /// <param name="held">A lock with the election's name, which the test can construct.</param>
    public KvLeadership(KvLock held)
    {
        ArgumentNullException.ThrowIfNull(held);
        _held = held;
    }

    internal KvLeadership(LockCalls calls, KvLock held) => (_calls, _held) = (calls, held);

    /// <summary>The election's name.</summary>
    public string Name => _held.Name;

    /// <summary>The fencing token, which is greater than that of every earlier leader.</summary>
    public ulong FencingToken => _held.FencingToken;

    /// <summary>The fence to pass in <see cref="KvWriteOptions.Fence"/>.</summary>
    public KvFence Fence => _held.Fence;

    /// <summary>
    /// A token that is cancelled before another client can become leader. See <see cref="KvLock.Lost"/>.
    /// </summary>
    public CancellationToken Lost => _held.Lost;

    /// <summary>Converts a leadership to its <see cref="Fence"/>.</summary>
    /// <exception cref="ArgumentNullException"><paramref name="leadership"/> is null.</exception>
    public static implicit operator KvFence(KvLeadership leadership)
    {
        ArgumentNullException.ThrowIfNull(leadership);
        return leadership.Fence;
    }

    /// <summary>
    /// How long the leadership is guaranteed to last without another renewal. See <see cref="KvLock.SafeFor"/>.
    /// </summary>
    public TimeSpan SafeFor => _held.SafeFor;

    /// <summary>
    /// Replaces the value that observers see. A delayed or retried earlier call never overwrites a newer value.
    /// </summary>
    /// <exception cref="KvFencedException">The caller is no longer the leader.</exception>
    /// <exception cref="KvUnavailableException">No node responded before the timeout.</exception>
    public Task ProclaimAsync(KvBytes value, CancellationToken cancellationToken = default)
    {
        LockCalls.Check(Fence.Lock, value);
        return _calls is null
            ? Task.CompletedTask
            : _calls.ProclaimAsync(Fence.Lock, FencingToken, Interlocked.Increment(ref _proclamations), value,
                cancellationToken);
    }

    /// <summary>
    /// Gives up the leadership, so that the next waiting candidate is elected. Further calls do nothing.
    /// </summary>
    /// <exception cref="KvUnavailableException">No node responded before the timeout. The leadership ends when its
    /// lease expires.</exception>
    /// <exception cref="KvLeaseLostException">The leadership was <see cref="Lost"/> before this call.</exception>
    public Task ResignAsync(CancellationToken cancellationToken = default) => _held.ReleaseAsync(cancellationToken);

    /// <summary>
    /// Gives up the leadership like <see cref="ResignAsync"/>, but does not throw if the cluster is unreachable. In
    /// that case the leadership ends when its lease expires.
    /// </summary>
    /// <exception cref="KvLeaseLostException">The leadership was <see cref="Lost"/> before this call.</exception>
    public ValueTask DisposeAsync() => _held.DisposeAsync();

    /// <summary>Gives up the leadership like <see cref="DisposeAsync"/>, but does not report its loss.</summary>
    public Task AbandonAsync() => _held.AbandonAsync();
}
