using System.Collections.Concurrent;
using KvStore.Backup.Catalog;
using KvStore.Backup.Clusters;
using KvStore.Backup.Files;
using KvStore.Client;
using KvStore.Client.History;

namespace KvStore.Backup.Continuous;

/// <summary>
/// Appends segments to a log. An unreachable range is reported and stays at its revision while the others advance.
/// </summary>
internal sealed class LogWriter(IBackupCluster cluster, OpenedLog log, TimeSpan? retention,
    SegmentSchedule schedule, TimeProvider time, Action<string> warn)
{
    /// <summary>
    /// The maximum bytes per range in one segment, which is built in memory. A single large revision may exceed this
    /// limit.
    /// </summary>
    private const long RangeBytesMax = 8 << 20;
    private const int LineBytes = 80;
    private const int LeasesPerBatch = 64;
    private const int ClockSkewSecondsMax = 5;

    /// <summary>The timeout for fetching the cluster map, so that one unresponsive node cannot stall the log.</summary>
    private static readonly TimeSpan MapWaitMax = TimeSpan.FromSeconds(3);

    /// <summary>The leases that copied writes refer to and that still have to be recorded in a segment.</summary>
    private readonly HashSet<(string Keyspace, KvLeaseId Id)> _leases = [];
    /// <summary>The users as they were last stored, or null if that is unknown.</summary>
    private byte[]? _users;
    /// <summary>
    /// The ranges of <see cref="Last"/>. Each range also has the latest Unix second at which the cluster reported no
    /// new writes for it.
    /// </summary>
    private LogLayout _saved = LogLayout.After(log.Last);
    /// <summary>The keyspaces that lacked the retention hold in the last step, or were being dropped.</summary>
    private readonly ConcurrentDictionary<ulong, bool> _unheld = [];
    private KvClusterMap _map = log.Map;
    private Dictionary<ulong, KvRangePlace> _places = [];
    private bool _hasWarnedOfClock;

    public LogFolder Folder => log.Folder;

    /// <summary>The last stored segment. The retention hold never advances beyond it.</summary>
    public SegmentManifest Last { get; private set; } = log.Last;

    /// <summary>
    /// Whether the log has a full backup. Until it does, nothing is restorable, and no recovery point is reported to
    /// the nodes.
    /// </summary>
    public bool HasFullBackup { get; set; }

    /// <summary>Whether the last segment was too small for all pending writes.</summary>
    public bool IsBehind { get; private set; }

    /// <summary>
    /// Whether the keyspaces have changed in a way that this log cannot follow. The log then ends with its last
    /// segment.
    /// </summary>
    public bool HaveKeyspacesChanged { get; private set; }

    /// <inheritdoc cref="SegmentSchedule.Request"/>
    public void RequestSegment() => schedule.Request();

    /// <summary>Stores a segment or a heartbeat if one is due. May be called again after a failure.</summary>
    /// <exception cref="KvCompactedException">The cluster no longer has writes that the log needs.</exception>
    public async Task SaveAsync(CancellationToken cancellationToken)
    {
        IsBehind = false;
        // First look for segments that are already stored, because an earlier attempt to store a segment may have
        // succeeded even though it reported a failure.
        while (await Folder.HasAsync(Last.Number + 1, cancellationToken).ConfigureAwait(false))
        {
            var found = await Folder.ReadAsync(Last.Number + 1, cancellationToken).ConfigureAwait(false);
            Adopt(found);
            _users = null;
        }
        var now = time.GetUtcNow();
        await FollowRangesAsync(cancellationToken).ConfigureAwait(false);
        if (HaveKeyspacesChanged) return;
        var marks = await AdvanceAllAsync(cancellationToken).ConfigureAwait(false);
        if (HaveKeyspacesChanged || marks.All(mark => mark is null)) return;
        var hasSameKeyspaces = KeyspaceSet.AreEqual(_saved.Keyspaces, LogLayout.After(Last).Keyspaces);
        if (Last.IsExtended && !hasSameKeyspaces) await EndIdlePeriodAsync(cancellationToken).ConfigureAwait(false);
        using var file = new BackupFileWriter(Folder.Files, log.Key);
        var (ranges, writes, isBehind) = (new List<LogRange>(), 0L, false);
        foreach (var (saved, mark) in _saved.Ranges.Zip(marks))
        {
            var copy = new RangeCopier(saved, file, _leases, time)
            {
                IsEtcd = _saved.Keyspaces?.IsEtcd(saved.Keyspace) == true,
            };
            if (mark is { Second: > 0 } end)
                isBehind |= await CopyAsync(copy, end, cancellationToken).ConfigureAwait(false);
            ranges.Add(copy.Range);
            writes += copy.Writes;
        }
        var recorded = await WriteLeasesAsync(file, cancellationToken).ConfigureAwait(false);
        var users = await WriteUsersAsync(file, cancellationToken).ConfigureAwait(false);
        var segment = Last with
        {
            Number = Last.Number + 1, Written = now > Last.Written ? now : Last.Written, Ranges = ranges,
            PromisedSeconds = retention is { } age ? (long)Math.Ceiling(age.TotalSeconds) : Last.PromisedSeconds,
            HasUsers = users is not null, AllKeyspaces = log.Keyspaces is null, IsExtended = false,
            Format = Math.Max(BackupFormat.Of(_saved.Keyspaces), Last.Previous is null ? 0 : BackupFormat.Enforced),
            Definitions = _saved.Keyspaces,
        };
        // Compare revisions instead of counting writes, because a range split or merge can advance a revision without a
        // write. The new revision must be stored in a segment before the retention hold may advance to it.
        var isUnchanged = hasSameKeyspaces && ranges.Select(Position).SequenceEqual(Last.Ranges.Select(Position));
        if (isUnchanged && recorded.Count == 0 && users is null && !schedule.IsDue(Last, segment))
        {
            // Nothing was written, so store no segment and advance only the ranges' timestamps. The existing segments
            // already contain every write before the new timestamps, so the nodes may report the backup as complete up
            // to them.
            _saved = _saved with { Ranges = ranges };
            if (schedule.IsHeartbeatDue) await StoreHeartbeatAsync(segment, cancellationToken).ConfigureAwait(false);
            return;
        }
        Adopt(await StoreAsync(segment, file, writes, cancellationToken).ConfigureAwait(false));
        (_users, IsBehind) = (users ?? _users, isBehind);
        _leases.ExceptWith(recorded);
    }

    private async Task<SegmentManifest> StoreAsync(SegmentManifest segment, BackupFileWriter file, long writes,
        CancellationToken cancellationToken)
    {
        segment = segment with
        {
            File = await file.StoreAsync(LogFolder.FileName(segment.Number), 0, writes, cancellationToken)
                .ConfigureAwait(false),
        };
        await Folder.AppendAsync(segment, log.Key, cancellationToken).ConfigureAwait(false);
        return segment;
    }

    private async Task StoreHeartbeatAsync(SegmentManifest unchanged, CancellationToken cancellationToken)
    {
        var heartbeat = new LogHeartbeat(BackupFormat.Current, Last.Key, Last.Number, Last.File.Sha256,
            unchanged.Written, unchanged.Ranges.ConvertAll(range => range.Second));
        Last = heartbeat.Extend(Last);
        try
        {
            await Folder.WriteHeartbeatAsync(heartbeat, log.Key, cancellationToken).ConfigureAwait(false);
            schedule.RecordHeartbeat();
        }
        catch (UnauthorizedAccessException e)
        {
            // Windows refuses to replace a file while a follower reads it.
            warn($"the heartbeat could not be stored: {e.Message}; trying again");
        }
    }

    /// <summary>
    /// Stores the last heartbeat as an empty segment. Definitions have no dates of their own, so the new ones in the
    /// next segment would otherwise apply to every recovery point of the idle period.
    /// </summary>
    private async Task EndIdlePeriodAsync(CancellationToken cancellationToken)
    {
        using var file = new BackupFileWriter(Folder.Files, log.Key);
        Last = await StoreAsync(Last with
        {
            Number = Last.Number + 1, HasUsers = false, IsExtended = false,
            Ranges = Last.Ranges.ConvertAll(range => range with { After = range.Through }),
            Definitions = LogLayout.After(Last).Keyspaces,
        }, file, writes: 0, cancellationToken).ConfigureAwait(false);
    }

    private static (ulong, ulong) Position(LogRange range) => (range.Range, range.Through);

    /// <summary>
    /// Updates the ranges from the current cluster map. If a range is split or merged later in this step, it does not
    /// advance until the next step.
    /// </summary>
    private async Task FollowRangesAsync(CancellationToken cancellationToken)
    {
        try
        {
            var map = await cluster.MapAsync(cancellationToken).WaitAsync(MapWaitMax, time, cancellationToken)
                .ConfigureAwait(false);
            if (map.Revision >= _map.Revision) _map = map;
        }
        catch (TimeoutException)
        {
            warn("a node has not returned the cluster map in time; continuing with the known ranges");
        }
        // In the map of a lagging node, a dropped keyspace looks like a live one without a retention hold.
        if (FindUnheld() is not null)
            _map = await cluster.NewestMapAsync(_map, cancellationToken).ConfigureAwait(false);
        FollowMap();
    }

    /// <summary>
    /// Returns the mark of each range. A segment claims to hold every write before its marks, so the map is confirmed
    /// after them: an earlier or a cached map may lack a keyspace or an index that existed by then.
    /// </summary>
    private async Task<KvHistoryMark?[]> AdvanceAllAsync(CancellationToken cancellationToken)
    {
        var marks = await Task.WhenAll(_saved.Ranges.Select(range => AdvanceAsync(range, cancellationToken)))
            .ConfigureAwait(false);
        if (marks.All(mark => mark is null)) return marks;

        var current = await ClusterMapRetry.ConfirmAsync(cluster, _map, MapWaitMax, time, cancellationToken)
            .ConfigureAwait(false);
        if (current.Revision <= _map.Revision) return marks;

        var known = _saved.Ranges.Zip(marks).ToDictionary();
        _map = current;
        FollowMap();
        if (HaveKeyspacesChanged) return [];
        return await Task.WhenAll(_saved.Ranges.Select(range => known.TryGetValue(range, out var mark)
            ? Task.FromResult(mark) : AdvanceAsync(range, cancellationToken))).ConfigureAwait(false);
    }

    private void FollowMap()
    {
        var layout = _saved.Follow(_map, log.Keyspaces, Last, warn);
        (_saved, _places) = (layout ?? _saved, _map.Ranges.ToDictionary(place => place.Id));
        var unheld = FindUnheld();
        if (unheld is not null) warn($"the keyspace '{unheld.Name}' has no retention hold, so a new log begins");
        HaveKeyspacesChanged = layout is null || unheld is not null;
        _unheld.Clear();
    }

    /// <summary>
    /// Returns a live keyspace that lacks the log's retention hold. A keyspace that was created just as the log began
    /// may not have inherited the hold.
    /// </summary>
    private KvKeyspaceInfo? FindUnheld() =>
        _map.Keyspaces.FirstOrDefault(keyspace => !keyspace.IsDropping && _unheld.ContainsKey(keyspace.Id));

    private void Adopt(SegmentManifest stored)
    {
        schedule.RecordStored(Last, stored);
        (Last, _saved) = (stored, LogLayout.After(stored));
    }

    private async Task<KvHistoryMark?> AdvanceAsync(LogRange saved, CancellationToken cancellationToken)
    {
        // Skip a group that the map reports as unreachable. Waiting for the call to time out would delay the other
        // ranges at every step.
        if (_places[saved.Range].Group is var group && GroupOutages.IsReported(_map, group))
        {
            warn($"range {saved.Range} of the keyspace '{saved.Keyspace}' is not saved: group {group} is unavailable");
            return null;
        }
        try
        {
            var asked = time.GetUtcNow().ToUnixTimeSeconds();
            var mark =
                await cluster.History.AdvanceAsync(_places[saved.Range], log.HoldAfter(Last),
                    new(saved.Through, HasFullBackup ? Math.Min(saved.Second, asked) : 0), cancellationToken)
                    .ConfigureAwait(false);
            var dated = Math.Max(mark.Second, mark.LatestSecond);
            var off = Math.Max(asked - dated, dated - time.GetUtcNow().ToUnixTimeSeconds());
            if (mark.Second > 0 && off > ClockSkewSecondsMax && !Interlocked.Exchange(ref _hasWarnedOfClock, true))
                warn($"range {saved.Range} dates its writes {RecoveryPoints.Format(dated)}, which differs from "
                    + $"this machine's clock by {off} s. Recovery points are only as accurate as the nodes' clocks.");
            return mark;
        }
        catch (KvNotFoundException) when (saved.KeyspaceId != 0)
        {
            // The range has no retention hold. The next cluster map shows whether that is because the keyspace has been
            // dropped.
            _unheld[saved.KeyspaceId] = true;
            return null;
        }
        catch (KvNotFoundException e) when (_map.Recoveries.Count > log.Map.Recoveries.Count)
        {
            throw new KvCompactedException($"range {saved.Range} has lost its history in a recovery", inner: e);
        }
        catch (KvException e) when (e.IsTransient && e is not KvFutureRevisionException)
        {
            if (e is not KvUnavailableException { IsRangeReplaced: true }) warn(e.Message);
            return null;
        }
    }

    /// <returns>Whether the range has more writes than fit into the segment.</returns>
    private async Task<bool> CopyAsync(RangeCopier copy, KvHistoryMark end, CancellationToken cancellationToken)
    {
        try
        {
            var changes =
                cluster.History.ReadAsync(_places[copy.Range.Range], copy.Range.After, end.Revision, cancellationToken);
            await foreach (var change in changes.ConfigureAwait(false))
            {
                copy.Add(change, end);
                if (copy.Bytes + copy.Writes * LineBytes >= RangeBytesMax) return true;
            }
            copy.End(end);
        }
        catch (KvNotFoundException) when (copy.Range.KeyspaceId != 0)
        {
            _unheld[copy.Range.KeyspaceId] = true;
        }
        catch (KvException e) when (e.IsTransient)
        {
            if (e is not KvUnavailableException { IsRangeReplaced: true }) warn(e.Message);
        }
        return false;
    }

    /// <returns>The leases for which the cluster has answered.</returns>
    private async Task<List<(string, KvLeaseId)>> WriteLeasesAsync(BackupFileWriter file,
        CancellationToken cancellationToken)
    {
        var recorded = new List<(string, KvLeaseId)>();
        foreach (var leases in _leases.Chunk(LeasesPerBatch))
        {
            var asked = Array.ConvertAll(leases, lease => FindLeaseAsync(lease.Keyspace, lease.Id, cancellationToken));
            KvException? failure = null;
            foreach (var (id, answer) in leases.Zip(asked))
            {
                try
                {
                    if (await answer.ConfigureAwait(false) is { } lease) SegmentLines.Write(file, lease);
                    recorded.Add(id);
                }
                catch (KvException e) when (e.IsTransient)
                {
                    failure = e;
                }
            }
            if (failure is not null) warn(failure.Message);
            if (!Array.Exists(asked, answer => answer.IsCompletedSuccessfully)) break;
        }
        return recorded;
    }

    /// <summary>
    /// Finds the lease of a key. For a key of an etcd keyspace, the leases of that keyspace are searched before the
    /// ordinary leases.
    /// </summary>
    private async Task<BackupLease?> FindLeaseAsync(string keyspace, KvLeaseId id, CancellationToken cancellationToken)
    {
        var own = KeyspaceLeases.Keyspaces(_map).Contains(keyspace)
            ? await KeyspaceLeases.FindAsync(cluster, keyspace, id, cancellationToken).ConfigureAwait(false) : null;
        return own ?? await cluster.FindLeaseAsync(id, cancellationToken).ConfigureAwait(false);
    }

    /// <returns>The users, or null if they were not written.</returns>
    private async Task<byte[]?> WriteUsersAsync(BackupFileWriter file, CancellationToken cancellationToken)
    {
        if (log.Keyspaces is not null && _saved.Ranges.Count != _map.Ranges.Count) return null;
        try
        {
            var users = await cluster.ExportUsersAsync(cancellationToken).ConfigureAwait(false);
            if (_users is not null && users.AsSpan().SequenceEqual(_users)) return null;
            SegmentLines.WriteUsers(file, users, time.GetUtcNow().ToUnixTimeSeconds());
            return users;
        }
        catch (KvException e) when (e.IsTransient)
        {
            warn(e.Message);
            return null;
        }
    }
}
