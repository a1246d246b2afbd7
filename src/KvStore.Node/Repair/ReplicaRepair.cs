using KvStore.Node.Apply;
using KvStore.Node.Peer;
using KvStore.Node.Replicas;
using KvStore.Node.Workers;
using KvStore.Raft;
using KvStore.Storage.Engine;
using KvStore.Storage.FileSystem;

namespace KvStore.Node.Repair;

/// <summary>
/// One repair of a running replica (docs/internals/formats/peer.md). It runs on the repair worker, in rounds:
/// <list type="number">
/// <item>If new corruption was reported, the store mends its log, which reveals all lost records.</item>
/// <item>Each peer is asked for the records that are still lost, and the apply worker appends its copies.</item>
/// <item>When a checkpoint has the copies, and another mend finds no loss, the replica counts as intact again.</item>
/// </list>
/// A record that no peer has is requested again, until compaction has made it unneeded.
/// </summary>
/// <remarks>
/// Each step that uses the store runs as a maintenance job, so log compaction runs only between these steps.
/// </remarks>
internal sealed class ReplicaRepair(ReplicaApplier applier, RepairServices services, CancellationToken stopping)
{
    private static readonly TimeSpan PauseMin = TimeSpan.FromMilliseconds(100), PauseMax = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan PauseStep = TimeSpan.FromSeconds(1);
    /// <summary>The number of different reports without a record that cause a scan within one interval.</summary>
    private const int RescansMax = 256;
    /// <summary>Failing reads are slow, so the number of rounds between two attempts doubles up to this one.</summary>
    private const int RoundsPerRereadMax = 64;
    /// <summary>
    /// After this many rounds that have left the same records missing, calls that need one are not retried. The pauses
    /// add up to more than a call's default timeout, so retries still hide a short outage of a disk or a peer.
    /// </summary>
    private const int RoundsUntilUnavailable = 7;
    /// <summary>A report that names no record causes another scan of the log at most this often.</summary>
    private static readonly TimeSpan RescanInterval = TimeSpan.FromHours(1);

    private readonly GroupReplica _replica = applier.Replica;
    private readonly CorruptionReports _reports = applier.Replica.CorruptionReports;
    private readonly TaskWorker _worker = services.Worker;
    /// <summary>The time from which each report that names no record counts as new again.</summary>
    private readonly Dictionary<string, MonotonicTime> _rescanAt = [];
    /// <summary>The store that is being repaired. A Raft snapshot may replace it.</summary>
    private GroupStore? _store;
    private bool _mustMend;
    /// <summary>Whether records have been lost since a mend last found none.</summary>
    private bool _needsConfirmation;
    /// <summary>The replica's applied index after the last mend.</summary>
    private LogIndex _mendedAt;
    private long _restoredRecords, _restoredBytes;
    private int _loggedUnavailable;
    /// <summary>The number of consecutive rounds that began with lost records.</summary>
    private int _roundsWithLoss;
    private int _roundsWithoutProgress;

    private enum RoundOutcome { Ended, Advanced, Waiting }

    private bool IsObsolete =>
        _replica.StoppedReason is not null || _reports.NeedsRebuild || stopping.IsCancellationRequested;

    private bool IsRereadDue =>
        int.IsPow2(_roundsWithLoss) || (_roundsWithLoss > 0 && _roundsWithLoss % RoundsPerRereadMax == 0);

    public async Task RunAsync()
    {
        var pause = PauseMin;
        while (await TryRoundAsync() is var outcome && outcome != RoundOutcome.Ended)
        {
            pause = outcome == RoundOutcome.Advanced ? PauseMin : 2 * pause < PauseMax ? 2 * pause : PauseMax;
            await PauseAsync(pause);
        }
    }

    /// <summary>Waits, but not for long once the lost records are unknown, because an operator may need them.</summary>
    private async Task PauseAsync(TimeSpan pause)
    {
        for (; pause > PauseStep; pause -= PauseStep)
        {
            await _worker.DelayAsync(PauseStep);
            if (_reports.Inventory is null) return;
        }

        await _worker.DelayAsync(pause);
    }

    /// <summary>Makes the node request a rebuild of the replica instead.</summary>
    public void GiveUp(string reason)
    {
        RepairLogMessages.NeedsRebuild(services.Logger, _replica.Group, _replica.Id, reason);
        _reports.RequireRebuild(reason);
    }

    private async Task<RoundOutcome> TryRoundAsync()
    {
        try
        {
            return await RunRoundAsync();
        }
        catch (OperationCanceledException) when (stopping.IsCancellationRequested)
        {
            return RoundOutcome.Ended;
        }
        catch (DiskFullException full)
        {
            RepairLogMessages.RepairPostponed(services.Logger, _replica.Group, _replica.Id, full.Message);
            return RoundOutcome.Waiting;
        }
        catch (IOException failure)
        {
            if (failure is RecordCorruptException corruption) _replica.ReportCorruption(corruption);
            GiveUp(failure.Message);
            return RoundOutcome.Ended;
        }
    }

    private async Task<RoundOutcome> RunRoundAsync()
    {
        if (IsObsolete || await ListWantedAsync() is not { } wanted) return RoundOutcome.Ended;
        var earlierRounds = _roundsWithoutProgress;
        _roundsWithoutProgress = 0;
        if (wanted.Count == 0) return Finish();

        var before = wanted.Count;
        foreach (var peer in services.Fetcher.PeersOf(_replica)) wanted = await FetchAsync(peer, wanted);
        if (wanted.Count < before || _store!.Repair.ForgetSuspectsWithoutKeys()) return RoundOutcome.Advanced;

        if (wanted.Count != _loggedUnavailable)
            RepairLogMessages.RecordsUnavailable(services.Logger, _replica.Group, _replica.Id, wanted.Count);
        _roundsWithoutProgress = wanted.Count == _loggedUnavailable ? earlierRounds + 1 : 1;
        _loggedUnavailable = wanted.Count;
        if (_roundsWithoutProgress >= RoundsUntilUnavailable) _reports.NoteUnavailable();
        if (!_store.Repair.IsDurable) services.Maintenance.WantCheckpoint(applier);
        return RoundOutcome.Waiting;
    }

    /// <summary>
    /// Examines the store as a maintenance job, so that it is neither compacted, checkpointed nor closed meanwhile.
    /// </summary>
    /// <returns>The records to fetch, or null if the repair cannot continue.</returns>
    private async Task<List<RecordId>?> ListWantedAsync()
    {
        // Only the apply worker knows the current store, because it may still have to attach an installed snapshot.
        var store = await _worker.AwaitAsync<GroupStore>(
            completed => BeginMaintenanceJob(() => completed(applier.Store)));
        try
        {
            return IsObsolete ? null : ListWanted(store);
        }
        finally
        {
            services.Maintenance.Finished(applier);
        }
    }

    private List<RecordId>? ListWanted(GroupStore store)
    {
        _mustMend |= store != _store;
        _store = store;
        foreach (var report in _reports.Take())
            _mustMend |= report.Id is null ? IsNew(report.Message) : store.Repair.Suspect(report);

        if (_mustMend && !store.Repair.Mend(stopping))
        {
            GiveUp("its record log cannot be mended");
            return null;
        }

        if (_mustMend)
        {
            _reports.NoteMended();
            _mendedAt = _replica.Applied;
        }
        else if (IsRereadDue)
        {
            store.Repair.TakeBack(stopping);
        }

        var wanted = store.Repair.ListWanted();
        _roundsWithLoss = wanted.Count > 0 ? _roundsWithLoss + 1 : 0;
        _needsConfirmation = wanted.Count > 0 || (_needsConfirmation && !_mustMend);
        _mustMend = false;
        if (wanted.Count > 0)
            _reports.SetLost(store.Repair.ListWantedKeys(), $"{wanted.Count} records are lost, and must be fetched");
        _reports.SetInventory(new LossInventory(store.Repair.ListLostVersions(), _mendedAt));
        return wanted;
    }

    private bool IsNew(string problem)
    {
        var now = _worker.Now;
        foreach (var (expired, _) in _rescanAt.Where(report => now >= report.Value).ToList()) _rescanAt.Remove(expired);

        return _rescanAt.Count < RescansMax && _rescanAt.TryAdd(problem, now + RescanInterval);
    }

    /// <summary>
    /// Waits for a checkpoint before it declares the replica intact, because another replica may then be deleted.
    /// </summary>
    private RoundOutcome Finish()
    {
        if (!_store!.Repair.IsDurable)
        {
            services.Maintenance.WantCheckpoint(applier);
            return RoundOutcome.Waiting;
        }

        if (_needsConfirmation)
        {
            // This also lets the store delete the corrupt bytes that it has kept.
            _mustMend = true;
            return RoundOutcome.Advanced;
        }

        var wasCorrupt = _reports.Problem is not null;
        if (!_reports.TryClear()) return RoundOutcome.Waiting;

        if (wasCorrupt)
            RepairLogMessages.RecordsRestored(
                services.Logger, _replica.Group, _replica.Id, _restoredRecords, _restoredBytes);
        return RoundOutcome.Ended;
    }

    /// <summary>Restores the records that one peer has, one reply at a time, and returns the others.</summary>
    private async Task<List<RecordId>> FetchAsync(NodeId peer, List<RecordId> wanted)
    {
        HashSet<RecordId> restored = [];
        for (var next = 0; next < wanted.Count && !IsObsolete;)
        {
            var reply = await _worker.AwaitAsync<FetchedRecords?>(
                completed => services.Fetcher.Fetch(peer, _replica.Group, wanted.Skip(next), completed));
            if (reply is not { Examined: > 0 and <= RecordFetcher.IdsMax }) break;

            next += (int)reply.Examined;
            if (reply.Records.Count == 0) continue;

            var failure = await _worker.AwaitAsync<RecordCorruptException?>(
                completed => BeginMaintenanceJob(() => completed(Restore(reply, restored))));
            services.Maintenance.Finished(applier);
            if (failure is not null) throw failure;

            var now = _worker.Now;
            await _worker.DelayAsync(services.Admission.ChargeCopy(reply.CalculateSize(), now) - now);
        }

        return wanted.FindAll(id => !restored.Contains(id));
    }

    /// <summary>Appends the copies on the apply worker, and returns the failure of the store, if any.</summary>
    private RecordCorruptException? Restore(FetchedRecords reply, HashSet<RecordId> restored)
    {
        if (_replica.StoppedReason is not null || applier.Store != _store) return null;

        try
        {
            foreach (var copy in reply.Records)
            {
                var id = RecordFetcher.IdOf(copy);
                if (!_store.Repair.Restore(id, copy.Record.Span)) continue;

                restored.Add(id);
                _restoredRecords++;
                _restoredBytes += copy.Record.Length;
            }

            return null;
        }
        catch (RecordCorruptException failure)
        {
            return failure;
        }
    }

    /// <summary>Runs the work on the apply worker. The caller must report the end of the job.</summary>
    private void BeginMaintenanceJob(Action work) => services.Background.Post(() => services.Maintenance.Install(
        applier, () => _replica.ApplyWorker.Post(ApplyJob.Inspect(applier, _ => work()))));
}
