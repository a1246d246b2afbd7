using KvStore.Node.Measures;
using KvStore.Raft;

namespace KvStore.Node.Replicas;

/// <summary>
/// A read that waits for a read index, for the applied index to reach it, or for both. The caller's continuation runs
/// asynchronously, never on a worker of the node.
/// </summary>
internal sealed class ReadWaiter
{
    /// <summary>
    /// Completes with an error, or with null on success. It does not use an exception, which every await up the call
    /// chain would rethrow.
    /// </summary>
    private readonly TaskCompletionSource<NodeError?> _completion =
        new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>
    /// The index that must be applied before the read is served. It is set once the leader has supplied it.
    /// </summary>
    public LogIndex Index { get; set; }

    /// <summary>
    /// The start time of the ReadIndex round that supplied <see cref="Index"/>, or null if there was no round. Once
    /// that index is applied, the state is up to date as of this time.
    /// </summary>
    public MonotonicTime? RoundBegan { get; set; }

    /// <summary>Whether the read index may rely on the leader lease, or must be confirmed by a quorum.</summary>
    public ReadConfirmationMode Proof { get; init; }

    /// <summary>The first key lock that blocked the read, if any.</summary>
    public LockConflict? Conflict { get; set; }

    public bool IsDone => _completion.Task.IsCompleted;

    public void Complete() => _completion.TrySetResult(null);

    public void Fail(NodeError error) => _completion.TrySetResult(error);

    /// <summary>Returns null when the read may be served, or the reason why the replica cannot serve it.</summary>
    /// <exception cref="OperationCanceledException">The caller cancelled the read.</exception>
    public async ValueTask<NodeError?> WaitAsync(CancellationToken cancellationToken)
    {
        using var registration =
            cancellationToken.UnsafeRegister(
                static (waiter, token) => ((ReadWaiter)waiter!)._completion.TrySetCanceled(token), this);
        return await _completion.Task;
    }
}
