using KvStore.Node.Reads;
using KvStore.Node.Replicas;
using KvStore.Node.Time;
using KvStore.Node.Writes;
using KvStore.Raft;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Indexes;
using KvStore.StateMachine.Ranges;

namespace KvStore.Node.Expiry;

/// <summary>
/// Makes a group's leader delete the <see cref="ExpiredRecords"/>, in rounds of one transaction per range. The records
/// stay listed until they are deleted, so a failed round needs no other remedy than the next one.
/// </summary>
internal sealed class IndexedExpiryTasks(GroupReplica replica, ReadPath reads, WritePath writes, ITimeSource time)
{
    private static readonly TimeSpan TimeLimit = TimeSpan.FromSeconds(2);

    /// <summary>The pause after a round that has made no progress.</summary>
    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(50);

    /// <summary>The current size of a batch. It shrinks while the records have too many entries.</summary>
    private int _batchKeys = ExpiryTasks.BatchKeys;

    private long _notBefore;

    public void Run(RaftNode raft, MonotonicTime now)
    {
        if (raft.Role != RaftRole.Leader || replica.Machine is not { ExpiredRecords.MayExist: true }
            || now.Nanoseconds < Volatile.Read(ref _notBefore))
            return;
        Volatile.Write(ref _notBefore, long.MaxValue);
        _ = DeleteAllAsync();
    }

    private async Task DeleteAllAsync()
    {
        try
        {
            for (var hasProgressed = true; hasProgressed;) hasProgressed = await RunRoundAsync();
        }
        finally
        {
            Volatile.Write(ref _notBefore, (time.Now + Pause).Nanoseconds);
        }
    }

    /// <summary>Returns whether another round should follow at once.</summary>
    private async Task<bool> RunRoundAsync()
    {
        try
        {
            var deletions = await reads.InspectAsync(replica.Group, ReadConsistency.Stale,
                (machine, _) => machine.ExpiredRecords.FindDeletions(_batchKeys, replica.GroupTimeAt(time.Now)),
                CancellationToken.None);
            var results = await Task.WhenAll(deletions.Select(each => InternalWrite.RunAsync(
                writes, new RangeRoute(each.Range.Id, each.Range.Epoch), each.Deletion, time.Now + TimeLimit)));
            var isTooLarge = Array.Exists(results, result => result.Status == CommandStatus.InvalidArgument);
            _batchKeys = Math.Clamp(isTooLarge ? _batchKeys / 4 : _batchKeys * 2, 1, ExpiryTasks.BatchKeys);
            return Array.Exists(results, result => result.Status == CommandStatus.Ok);
        }
        catch (NodeException)
        {
            return false;
        }
    }
}
