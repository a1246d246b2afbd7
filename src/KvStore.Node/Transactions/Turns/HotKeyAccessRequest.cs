using Google.Protobuf;
using KvStore.Node.Measures;
using KvStore.Raft;

namespace KvStore.Node.Transactions.Turns;

/// <summary>
/// One caller's request for a turn, which is the permission to update a contended key next. Disposing it removes the
/// request from its <see cref="HotKeyWaitQueue"/>, or gives up the turn if it was already granted.
/// </summary>
internal sealed class HotKeyAccessRequest(ulong id, IReadOnlyList<ByteString> pendingKeys, MonotonicTime deadline,
    Action<HotKeyAccessRequest> release) : IDisposable
{
    private readonly TaskCompletionSource<HotKeyAccessGrant> _granted =
        new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly TaskCompletionSource _ended = new(TaskCreationOptions.RunContinuationsAsynchronously);

    public ulong Id => id;

    public IReadOnlyList<ByteString> PendingKeys => pendingKeys;

    public MonotonicTime Deadline => deadline;

    public CallOrigin Origin { get; init; }

    public MonotonicTime QueuedAt { get; set; }

    /// <summary>The longest time that this request has waited for the turn of a single other caller.</summary>
    public TimeSpan LongestWait { get; set; }

    /// <summary>
    /// Names the caller that this request has waited for longest, or is null if it has not queued. Any thread may read
    /// it.
    /// </summary>
    public LockConflict? Conflict { get => Volatile.Read(ref field); set => Volatile.Write(ref field, value); }

    /// <summary>Completes when the turn is granted, or faults with <see cref="NodeException"/>.</summary>
    public Task<HotKeyAccessGrant> Granted => _granted.Task;

    /// <summary>
    /// Completes when a granted turn has passed to the next waiter, has been released or has expired.
    /// </summary>
    public Task Ended => _ended.Task;

    public void Grant(HotKeyAccessGrant grant) => _granted.SetResult(grant);

    public void Fail(NodeError error) => _granted.SetException(new NodeException(error));

    public void Cancel() => _granted.SetCanceled();

    public void End() => _ended.SetResult();

    public void Dispose()
    {
        if (!Ended.IsCompleted) release(this);
    }
}
