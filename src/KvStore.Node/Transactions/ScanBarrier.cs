using KvStore.Raft;
using KvStore.StateMachine.CrossRange;

namespace KvStore.Node.Transactions;

/// <summary>
/// An entry in the key lock queue that keeps new transactions from locking an interval for writing, while a scan waits
/// for the transactions that already hold locks there. The barrier is never proposed to the log, and it leaves the
/// queue when the scan disposes it.
/// </summary>
/// <remarks>
/// A scan cannot wait only for the locks that it found first, as a get does. While it waits, another transaction may
/// commit without having finished in this group, and the scan could show a later put without that transaction. If
/// writers keep arriving, the leader holds them back with a barrier, and a follower reads under a snapshot part.
/// </remarks>
internal sealed class ScanBarrier(KeyLocks locks, MonotonicTime arrived, Action<ScanBarrier> remove)
    : LockWaiter(arrived), IDisposable
{
    public override KeyLocks Locks => locks;

    public override int Bytes => 0;

    public override void Fail(NodeError error) =>
        throw new InvariantViolationException("a barrier is never blocked or proposed, so it cannot fail");

    public void Dispose() => remove(this);
}
