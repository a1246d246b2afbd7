using KvStore.Raft;
using KvStore.StateMachine.CrossRange;

namespace KvStore.Node.Transactions;

/// <summary>
/// Holds back the Prepares that write in an interval, while a scan waits for the parts that are already open there. It
/// is never proposed, and it leaves the queue when the scan disposes it.
/// </summary>
internal sealed class ScanBarrier(KeyLocks locks, MonotonicTime arrived, Action<ScanBarrier> remove)
    : LockWaiter(arrived), IDisposable
{
    public override KeyLocks Locks => locks;

    public override int Bytes => 0;

    public override void Fail(NodeError error) =>
        throw new InvariantViolationException("a barrier is never blocked or proposed, so it cannot fail");

    public void Dispose() => remove(this);
}
