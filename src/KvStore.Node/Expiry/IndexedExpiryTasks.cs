using System.Collections.Concurrent;
using Google.Protobuf;
using KvStore.Node.Reads;
using KvStore.Node.Replicas;
using KvStore.Node.Time;
using KvStore.Node.Writes;
using KvStore.Raft;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Indexes;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Ranges;

namespace KvStore.Node.Expiry;

/// <summary>
/// Makes a group's leader delete the <see cref="ExpiredRecords"/>. Each <see cref="IndexedInterval"/> has its own loop,
/// so an unavailable index delays only the records under its prefix, of all tenants. The records stay listed until they
/// are deleted, so a failed loop needs no other remedy than the next search. A record whose value or index entry
/// is lost cannot be deleted, and is skipped so that it does not hold up the others.
/// </summary>
internal sealed class IndexedExpiryTasks(GroupReplica replica, ReadPath reads, WritePath writes, ITimeSource time,
    Func<ClusterMap?> map)
{
    private static readonly TimeSpan TimeLimit = TimeSpan.FromSeconds(2);

    /// <summary>The pause between two searches for intervals.</summary>
    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(50);

    /// <summary>The time from the last skip until all skipped records, which may be repaired, are retried.</summary>
    private static readonly TimeSpan SkipTime = TimeSpan.FromSeconds(10);

    private readonly ConcurrentDictionary<IndexedInterval, bool> _running = [];
    /// <summary>Only the loop of an interval uses its entry.</summary>
    private readonly ConcurrentDictionary<IndexedInterval, SkippedRecords> _skipped = [];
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
        var skipped = _skipped.TryRemove(interval, out var earlier) ? earlier : new SkippedRecords();
        try
        {
            // The batch shrinks while its records have too many entries.
            for (var keys = ExpiryTasks.BatchKeys; keys > 0;)
            {
                keys = await DeleteBatchAsync(interval, keys, skipped) switch
                {
                    CommandStatus.Ok => Math.Min(keys * 2, ExpiryTasks.BatchKeys),
                    CommandStatus.InvalidArgument => keys / 2,
                    _ => 0,
                };
            }
        }
        finally
        {
            if (skipped.Keys.Count > 0) _skipped[interval] = skipped;
            _running.TryRemove(interval, out _);
        }
    }

    /// <summary>Returns null if there is nothing to delete, or if the transaction has failed.</summary>
    private async Task<CommandStatus?> DeleteBatchAsync(IndexedInterval interval, int keysMax, SkippedRecords skipped)
    {
        if (time.Now >= skipped.RetryAt) skipped.Keys.Clear();

        var version = map()?.ClusterVersion ?? ClusterVersions.Minimum;
        var found =
            await FindAsync((records, now) => records.FindDeletion(interval, keysMax, now, version, skipped.Keys));
        return found is var (route, deletion) ? await DeleteAsync(route, deletion, skipped) : null;
    }

    /// <summary>Halves a deletion that needs a lost value, until it has found the records to skip.</summary>
    private async Task<CommandStatus?> DeleteAsync(RangeRoute route, Transaction deletion, SkippedRecords skipped)
    {
        try
        {
            await ValueProbe.ReportCorruptionAsync(reads, route, deletion);
            return (await InternalWrite.RunAsync(writes, route, deletion, time.Now + TimeLimit)).Status;
        }
        catch (NodeException refusal) when (ReadFailures.NamesUnreadableKey(refusal.Error))
        {
            if (deletion.Success is [var only])
            {
                skipped.Keys.Add(ExpiredRecords.KeyOf(only));
                skipped.RetryAt = time.Now + SkipTime;
                return CommandStatus.Ok;
            }

            foreach (var half in deletion.Success.Chunk((deletion.Success.Count + 1) / 2))
            {
                var status = await DeleteAsync(route, new() { AcrossRanges = true, Success = { half } }, skipped);
                if (status != CommandStatus.Ok) return status;
            }

            return CommandStatus.Ok;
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

    private sealed class SkippedRecords
    {
        public HashSet<ByteString> Keys { get; } = [];

        public MonotonicTime RetryAt { get; set; }
    }
}
