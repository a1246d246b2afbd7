using KvStore.Backup.Catalog;
using KvStore.Backup.Clusters;
using KvStore.Backup.Files;
using KvStore.Client;
using KvStore.Client.History;

namespace KvStore.Backup.Continuous;

/// <summary>
/// Adds segments to a log. A range that cannot be reached is told of and stays where it was, while the others go on.
/// </summary>
internal sealed class LogWriter(IBackupCluster cluster, OpenedLog start, TimeSpan? promised, TimeProvider time,
    Action<string> tell)
{
    /// <summary>Of one range in one segment, but for its last revision: a segment is made in memory.</summary>
    private const long RangeBytesMax = 8 << 20;
    private const int LineBytes = 80;
    private const int LeasesAskedTogether = 64;
    private const int ClockSecondsOffMax = 5;

    private readonly Dictionary<ulong, KvRangePlace> _places = start.Map.Ranges.ToDictionary(place => place.Id);
    /// <summary>Those that writes have named and that no segment has told of since.</summary>
    private readonly HashSet<KvLeaseId> _leases = [];
    /// <summary>As last saved; null: not known.</summary>
    private byte[]? _users;
    private bool _hasToldOfClock;

    public LogFolder Folder => start.Folder;

    /// <summary>Is in the storage. The cluster is never told of more.</summary>
    public LogSegment Last { get; private set; } = start.Last;

    /// <summary>Without a full backup nothing can be restored, so the nodes' metrics say that nothing is.</summary>
    public bool HasFullBackup { get; set; }

    /// <summary>The last segment had no room for all that waited.</summary>
    public bool IsBehind { get; private set; }

    /// <summary>Writes one segment. May be called again after a failure.</summary>
    /// <exception cref="KvCompactedException">The log cannot be gone on with.</exception>
    public async Task SaveAsync(CancellationToken cancellationToken)
    {
        IsBehind = false;
        // A write that failed may have taken effect.
        while (await Folder.HasAsync(Last.Number + 1, cancellationToken).ConfigureAwait(false))
            (Last, _users) = (await Folder.ReadAsync(Last.Number + 1, cancellationToken).ConfigureAwait(false), null);
        var now = time.GetUtcNow();
        var marks =
            await Task.WhenAll(Last.Ranges.Select(range => AdvanceAsync(range, cancellationToken)))
                .ConfigureAwait(false);
        if (marks.All(mark => mark is null)) return;
        using var file = new BackupFileWriter(Folder.Files, LogFolder.FileName(Last.Number + 1), start.Key);
        using var lines = new JsonLines(file.Lines);
        var (ranges, writes, isBehind) = (new List<LogRange>(), 0L, false);
        foreach (var (saved, mark) in Last.Ranges.Zip(marks))
        {
            var copy = new RangeCopier(saved, lines, _leases);
            if (mark is { Second: > 0 } end)
                isBehind |= await CopyAsync(copy, end, cancellationToken).ConfigureAwait(false);
            ranges.Add(copy.Range);
            writes += copy.Writes;
        }
        var told = await WriteLeasesAsync(lines, cancellationToken).ConfigureAwait(false);
        var users = await WriteUsersAsync(lines, cancellationToken).ConfigureAwait(false);
        var segment = Last with
        {
            Number = Last.Number + 1, Written = now > Last.Written ? now : Last.Written, Ranges = ranges,
            PromisedSeconds = promised is { } age ? (long)Math.Ceiling(age.TotalSeconds) : Last.PromisedSeconds,
            HasUsers = users is not null,
            File = await file.CompleteAsync(0, writes, cancellationToken).ConfigureAwait(false),
        };
        await Folder.AppendAsync(segment, start.Key, cancellationToken).ConfigureAwait(false);
        (Last, _users, IsBehind) = (segment, users ?? _users, isBehind);
        _leases.ExceptWith(told);
    }

    private async Task<KvHistoryMark?> AdvanceAsync(LogRange saved, CancellationToken cancellationToken)
    {
        try
        {
            var asked = time.GetUtcNow().ToUnixTimeSeconds();
            var mark =
                await cluster.History.AdvanceAsync(_places[saved.Range], start.Hold,
                    new(saved.Through, HasFullBackup ? Math.Min(saved.Second, asked) : 0), cancellationToken)
                    .ConfigureAwait(false);
            var off = Math.Max(asked - mark.Second, mark.Second - time.GetUtcNow().ToUnixTimeSeconds());
            if (mark.Second > 0 && off > ClockSecondsOffMax && !Interlocked.Exchange(ref _hasToldOfClock, true))
                tell($"range {saved.Range} dates its writes {RecoveryPoints.Format(mark.Second)}, {off} s off this machine's "
                    + "clock: moments are as wrong as the nodes' clocks");
            return mark;
        }
        catch (KvException e) when (e.IsTransient && e is not KvFutureRevisionException)
        {
            tell(e.Message);
            return null;
        }
    }

    /// <returns>Whether there is more than a segment takes.</returns>
    private async Task<bool> CopyAsync(RangeCopier copy, KvHistoryMark end, CancellationToken cancellationToken)
    {
        try
        {
            var changes =
                cluster.History.ReadAsync(_places[copy.Range.Range], copy.Range.After, end.Revision, cancellationToken);
            await foreach (var change in changes.ConfigureAwait(false))
            {
                copy.Add(change);
                if (copy.Bytes + copy.Writes * LineBytes >= RangeBytesMax) return true;
            }
            copy.End(end);
        }
        catch (KvException e) when (e.IsTransient)
        {
            tell(e.Message);
        }
        return false;
    }

    /// <returns>Those of which the cluster has answered.</returns>
    private async Task<List<KvLeaseId>> WriteLeasesAsync(JsonLines lines, CancellationToken cancellationToken)
    {
        var told = new List<KvLeaseId>();
        try
        {
            foreach (var leases in _leases.Chunk(LeasesAskedTogether))
            {
                var asked = leases.Select(lease => cluster.FindLeaseAsync(lease, cancellationToken));
                foreach (var lease in await Task.WhenAll(asked).ConfigureAwait(false))
                    if (lease is not null) SegmentLines.Write(lines, lease);
                told.AddRange(leases);
            }
        }
        catch (KvException e) when (e.IsTransient)
        {
            tell(e.Message);
        }
        return told;
    }

    /// <returns>Null: none were written.</returns>
    private async Task<byte[]?> WriteUsersAsync(JsonLines lines, CancellationToken cancellationToken)
    {
        if (Last.Ranges.Count != _places.Count) return null;
        try
        {
            var users = await cluster.ExportUsersAsync(cancellationToken).ConfigureAwait(false);
            if (_users is not null && users.AsSpan().SequenceEqual(_users)) return null;
            SegmentLines.WriteUsers(lines, users, time.GetUtcNow().ToUnixTimeSeconds());
            return users;
        }
        catch (KvException e) when (e.IsTransient)
        {
            tell(e.Message);
            return null;
        }
    }
}
