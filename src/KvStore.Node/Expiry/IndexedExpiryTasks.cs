using System.Collections.Concurrent;
using KvStore.Node.Reads;
using KvStore.Node.Replicas;
using KvStore.Node.Time;
using KvStore.Node.Writes;
using KvStore.Raft;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Indexes;
using KvStore.StateMachine.Placement;

namespace KvStore.Node.Expiry;

/// <summary>
/// Makes a group's leader delete the <see cref="ExpiredRecords"/>. Each <see cref="IndexedInterval"/> has its own loop,
/// so an unavailable index delays only the records under its prefix, of all tenants. The records stay listed until they
/// are deleted, so a failed loop needs no other remedy than the next search.
/// </summary>
internal sealed class IndexedExpiryTasks(GroupReplica replica, ReadPath reads, WritePath writes, ITimeSource time,
    Func<ClusterMap?> map)
{
    private static readonly TimeSpan TimeLimit = TimeSpan.FromSeconds(2);

    /// <summary>The pause between two searches for intervals.</summary>
    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(50);

    private readonly ConcurrentDictionary<IndexedInterval, bool> _running = [];
    private long _notBefore;

    public void Run(RaftNode raft, MonotonicTime now)
    {
        if (raft.Role != RaftRole.Leader
            || replica.Machine is not { ExpiredRecords.MayExist: true, Role: { IsClosed: false, IsRestoring: false } }
            || now.Nanoseconds < Volatile.Read(ref _notBefore))
            return;
        Volatile.Write(ref _notBefore, long.MaxValue);
        _ = StartLoopsAsync();
    }

    private async Task StartLoopsAsync()
    {
        try
        {
            foreach (var interval in await FindAsync((records, now) => records.FindIntervals(now)) ?? [])
                if (_running.TryAdd(interval, true)) _ = DeleteAllAsync(interval);
        }
        finally
        {
            Volatile.Write(ref _notBefore, (time.Now + Pause).Nanoseconds);
        }
    }

    private async Task DeleteAllAsync(IndexedInterval interval)
    {
        try
        {
            // The batch shrinks while its records have too many entries.
            for (var keys = ExpiryTasks.BatchKeys; keys > 0;)
            {
                keys = await DeleteBatchAsync(interval, keys) switch
                {
                    CommandStatus.Ok => Math.Min(keys * 2, ExpiryTasks.BatchKeys),
                    CommandStatus.InvalidArgument => keys / 2,
                    _ => 0,
                };
            }
        }
        finally
        {
            _running.TryRemove(interval, out _);
        }
    }

    /// <summary>Returns null if there is nothing to delete, or if the transaction has failed.</summary>
    private async Task<CommandStatus?> DeleteBatchAsync(IndexedInterval interval, int keysMax)
    {
        var version = map()?.ClusterVersion ?? ClusterVersions.First;
        if (await FindAsync((records, now) => records.FindDeletion(interval, keysMax, now, version)) is not { } found)
            return null;
        try
        {
            return (await InternalWrite.RunAsync(writes, found.Route, found.Deletion, time.Now + TimeLimit)).Status;
        }
        catch (NodeException)
        {
            return null;
        }
    }

    /// <summary>Searches on the apply worker. Returns the default value if the replica cannot be read.</summary>
    private async Task<T?> FindAsync<T>(Func<ExpiredRecords, ulong, T> find)
    {
        try
        {
            return await reads.InspectAsync(replica.Group, ReadConsistency.Stale,
                (machine, _) => find(machine.ExpiredRecords, replica.GroupTimeAt(time.Now)), CancellationToken.None);
        }
        catch (NodeException)
        {
            return default;
        }
    }
}
