using KvStore.Raft;

namespace KvStore.Node.Consensus;

/// <summary>
/// A graceful shutdown in progress. It completes when every loop has transferred its leaderships and answered its
/// callers, or at the deadline.
/// </summary>
internal sealed class GracefulShutdown(int loops, MonotonicTime deadline)
{
    private readonly TaskCompletionSource _completion = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private int _loopsLeft = loops;

    public MonotonicTime Deadline { get; } = deadline;

    public Task Completion => _completion.Task;

    public void LoopDone()
    {
        if (Interlocked.Decrement(ref _loopsLeft) == 0) _completion.TrySetResult();
    }
}
