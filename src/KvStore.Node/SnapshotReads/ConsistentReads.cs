using KvStore.Node.Calls;
using KvStore.Node.Peer;
using KvStore.Node.Replicas;
using KvStore.Raft;
using KvStore.StateMachine.Placement;
using KvStore.Storage.Engine;

namespace KvStore.Node.SnapshotReads;

/// <summary>
/// Runs reads whose later keys depend on earlier values, such as the entries of an index and then their records, so
/// that they see one state of the database. Any node can do so. Each call throws <see cref="NodeException"/>.
/// </summary>
/// <remarks>
/// A snapshot of all keys that might be read would need key locks whenever one of them is written often. These methods
/// are therefore tried in order, and only the last one writes log entries:
/// <list type="number">
/// <item>
/// If one group owns the whole scope and none of its keys has a write lock, the group's leader reports the revisions
/// that its ranges have between two log entries. Concurrent writes cannot disturb the read of these revisions.
/// </item>
/// <item>
/// Otherwise the ranges are read as they are, and a second round checks that the keys that were actually read are
/// unchanged. <see cref="SnapshotOperations"/> explains why that proves a consistent state.
/// </item>
/// <item>If that check keeps failing, shared key locks keep writers away while the revisions are read.</item>
/// </list>
/// </remarks>
internal sealed class ConsistentReads(ReplicaRegistry replicas, GroupCalls calls, KeyReads reads,
    SnapshotOperations snapshots)
{
    private long _lockedReads;

    /// <summary>The number of reads that have needed key locks.</summary>
    public long LockedReads => Volatile.Read(ref _lockedReads);

    /// <param name="scope">All keys that <paramref name="read"/> may read.</param>
    /// <param name="checksMax">The number of failed checks after which the keys are locked.</param>
    /// <param name="read">Called once for each attempt. Only the last result is consistent.</param>
    /// <param name="deadline">The time by which all groups must have answered.</param>
    public Task<T> RunAsync<T>(SnapshotScope scope, int checksMax, Func<ReadAttempt, Task<T>> read,
        MonotonicTime deadline) => RetryAsync(async map =>
    {
        for (var failedChecks = 0; ; failedChecks++)
        {
            var snapshot = await TryReadGroupRevisionsAsync(scope.Cut(map), deadline);
            if (snapshot is null && failedChecks == checksMax)
            {
                Interlocked.Increment(ref _lockedReads);
                snapshot = await snapshots.TakeUnderLocksAsync(scope, deadline);
                map = replicas.View.Map!;
            }
            var revisions = snapshot is null ? null : SnapshotRevisions.Of(snapshot);
            var attempt = new ReadAttempt(reads, map, revisions, deadline);
            var result = await read(attempt);
            if (snapshot is not null || await IsUnchangedAsync(attempt, deadline)) return result;
        }
    }, deadline);

    /// <summary>Runs reads in a new snapshot of the whole scope, in which later calls can continue.</summary>
    public Task<T> RunInNewSnapshotAsync<T>(SnapshotScope scope, Func<ReadAttempt, Task<T>> read,
        MonotonicTime deadline) => RetryAsync(async _ =>
    {
        var snapshot = SnapshotRevisions.Of(await snapshots.TakeAsync(scope, deadline));
        return await RunInAsync(snapshot, read, deadline);
    }, deadline);

    /// <summary>Runs reads in the snapshot of an earlier call. They fail once its history is gone.</summary>
    public Task<T> RunInAsync<T>(SnapshotRevisions snapshot, Func<ReadAttempt, Task<T>> read, MonotonicTime deadline) =>
        snapshots.FollowMovesAsync(map => read(new ReadAttempt(reads, map, snapshot, deadline)), deadline);

    /// <summary>Runs reads that are each linearizable, but that together need not show one state.</summary>
    public Task<T> RunUncheckedAsync<T>(Func<ReadAttempt, Task<T>> read, MonotonicTime deadline) =>
        RetryAsync(map => read(new ReadAttempt(reads, map, snapshot: null, deadline)), deadline);

    private async Task<T> RetryAsync<T>(Func<ClusterMap, Task<T>> run, MonotonicTime deadline)
    {
        while (true)
        {
            try
            {
                return await snapshots.FollowMovesAsync(run, deadline);
            }
            catch (NodeException e) when (e.Error.Code == NodeErrorCode.Compacted)
            {
                // The caller has not chosen the revision, so start again with a newer one. The deadline ends the loop.
            }
        }
    }

    private async Task<IReadOnlyList<RangeRevision>?> TryReadGroupRevisionsAsync(List<RangeSnapshotIntervals> parts,
        MonotonicTime deadline)
    {
        if (parts.Select(part => part.Range.Group).Distinct().ToList() is not [var group]) return null;
        var read = new GroupRevisionsRead { GroupId = group.Value };
        read.Ranges.Add(parts.Select(SnapshotMessages.CheckOf));
        var reply = await CallTasks.AskAsync(completed =>
            calls.For(group).QueryForClient(group, new GroupQuery { GroupRevisions = read }, deadline, completed));
        return !reply.Succeeded ? null
            : [.. parts.Zip(GroupRevisions.Parser.ParseFrom(reply.Response).Revisions,
                (part, revision) => new RangeRevision(part.Range, new Revision(revision)))];
    }

    private async Task<bool> IsUnchangedAsync(ReadAttempt attempt, MonotonicTime deadline)
    {
        var checks = await Task.WhenAll(attempt.ReadSets.Select(
            read => snapshots.CheckAsync(new(read.Range, read.Intervals), read.Revision, deadline)));
        return checks.All(check => check.IsUnchanged);
    }
}
