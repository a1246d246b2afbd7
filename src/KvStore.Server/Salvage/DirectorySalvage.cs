using System.Security.Cryptography;
using KvStore.Node;
using KvStore.Raft;
using KvStore.StateMachine.CrossRange;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Protos.Commands;
using KvStore.Storage.Encryption;
using KvStore.Storage.Engine.Faster;
using KvStore.Storage.FileSystem;
using KvStore.Storage.Salvage;
using NodeIdentity = KvStore.Node.Startup.NodeIdentity;

namespace KvStore.Server.Salvage;

/// <summary>One salvage of a data directory, whose steps docs/internals/formats/salvage.md explains.</summary>
/// <param name="original">The decrypted, read-only files of the data directory.</param>
/// <param name="directory">The data directory.</param>
/// <param name="output">The empty directory for the result.</param>
/// <param name="stores">The sizes of the record log's pages and files.</param>
internal sealed class DirectorySalvage(IFileSystem original, string directory, SalvageOutput output,
    FasterOptions stores)
{
    private readonly SortedDictionary<GroupId, SalvagedGroup> _groups = [];

    private IFileSystem _scratchFiles = output.Disk;

    /// <summary>The key that encrypts the temporary copy of the records, or null for plain text.</summary>
    public MasterKey? ScratchKey { get; init; }

    /// <summary>The time of the node's last write, from which the remaining TTLs count.</summary>
    public DateTimeOffset Stopped { get; init; } = Ambient.Time.GetUtcNow();

    private string Scratch => $"{output.Path}/scratch";

    /// <exception cref="IOException">The result cannot be written.</exception>
    /// <exception cref="InvalidDataException">A newer release wrote the directory.</exception>
    public SalvageReport Run()
    {
        var identity = ReadIdentity();
        using var wal = SalvagedWal.Read(original, $"{directory}/wal", identity?.WalId);
        try
        {
            CreateScratch();
            var map = RecoverGroups(wal);
            var layout = new SalvagedLayout(map, _groups.Values);
            using var report = new SalvageReport(output.CreateLines(SalvageReport.FileName), layout);
            report.Notes.AddRange(wal.SkippedFiles.Select(problem => $"A file was skipped: {problem}."));
            foreach (var group in _groups.Values) FinishTransactions(group, map, report);
            ReportLosses(layout, report);

            var backup = new SalvageBackup(output, Stopped, layout, report);
            backup.WriteData();
            new UnverifiedWrites(output, layout, report).Write();
            report.Finish();
            output.Disk.SyncDirectory(output.Path);

            // The manifest is last, so that an interrupted salvage leaves no usable backup without its report.
            var cluster = (identity?.ClusterId ?? map?.ClusterId) is { } id ? Convert.ToHexStringLower(id.Span) : "";
            backup.WriteManifest(cluster);
            return report;
        }
        finally
        {
            foreach (var group in _groups.Values) group.Store.Dispose();
            if (output.Disk.DirectoryExists(Scratch)) output.Disk.DeleteDirectory(Scratch);
        }
    }

    /// <summary>The scratch directory has the layout of a data directory, and so is encrypted like one.</summary>
    private void CreateScratch()
    {
        output.Disk.CreateDirectory(Scratch);
        if (ScratchKey is { } key)
            _scratchFiles = EncryptedFileSystem.Open(output.Disk, Scratch, key, [], RandomNumberGenerator.GetBytes);
    }

    private NodeIdentity? ReadIdentity()
    {
        try
        {
            return NodeIdentity.Read(original, directory);
        }
        catch (Exception corruption) when (corruption is NodeStartException or IOException)
        {
            // The WAL and the cluster map have the same ids.
            return null;
        }
    }

    /// <returns>The cluster map, or null if it is lost.</returns>
    private ClusterMap? RecoverGroups(SalvagedWal wal)
    {
        Recover(GroupId.Meta, wal);
        var map = _groups[GroupId.Meta].State?.ClusterMap is { } record ? ClusterMapCodec.FromRecord(record) : null;

        var stored = original.List($"{directory}/groups")
            .Select(name => ulong.TryParse(name, out var id) ? new GroupId(id) : GroupId.Meta);
        var mapped = map?.Groups.Select(group => group.Id) ?? [];
        foreach (var id in stored.Union(wal.Groups).Union(mapped).ToList())
            if (id != GroupId.Meta && map?.WasRemoved(id) != true) Recover(id, wal);

        // An outdated copy of the WAL agrees with its own votes file, so only a checkpoint can reveal it.
        if (_groups.Values.FirstOrDefault(group => group.IsAheadOfLog) is { } ahead)
            foreach (var group in _groups.Values)
                group.DoubtEnd($"the write-ahead log is older than the checkpoint of group {ahead.Id}");
        return map;
    }

    private void Recover(GroupId id, SalvagedWal wal)
    {
        var store =
            new SalvagedStore(original, $"{directory}/groups/{id}", _scratchFiles, $"{Scratch}/groups/{id}", stores);
        var group = _groups[id] = new SalvagedGroup(id, store, wal.LogOf(id));
        RequireSupportedVersion(group);
        group.Replay();
        RequireSupportedVersion(group);
    }

    private void RequireSupportedVersion(SalvagedGroup group)
    {
        if (group.State?.ClusterMap is { ClusterVersion: > ClusterVersions.Newest and var version })
            throw new InvalidDataException($"{directory} has cluster version {version}; use the newer release");
    }

    /// <summary>
    /// Applies the prepared parts that their coordinators have committed, because clients may have been told so.
    /// </summary>
    private void FinishTransactions(SalvagedGroup group, ClusterMap? map, SalvageReport report)
    {
        List<FinishPart> commits = [];
        foreach (var part in group.State?.Parts.Where(part => part.Command.Kind == PartKind.Transaction) ?? [])
        {
            var attempt = AttemptId.From(part.Command.Attempt);
            var coordinator = _groups.GetValueOrDefault(attempt.Coordinator);
            var commit = coordinator?.State?.Commits.Select(state => new CommitRecord(state))
                .FirstOrDefault(record => record.Id == attempt.Whole)?.FindFinish(group.Id, attempt.Index, part.Ticket);

            // A coordinator forgets a commit that all groups have applied, which a stale group may no longer know.
            var isAborted = coordinator is { Loss: null } && group.Loss is null;
            if (commit is not null) commits.Add(commit);
            else if (!isAborted) report.AddUndecided(part.Command);
        }

        group.Commit(commits, map?.ClusterVersion ?? ClusterVersions.Newest);
    }

    private void ReportLosses(SalvagedLayout layout, SalvageReport report)
    {
        var meta = _groups[GroupId.Meta];
        if (layout.Map is null)
            report.AddMetadata("The cluster map is lost, and with it all users, indexes, quotas and names of "
                + "keyspaces. Keyspaces that are not built in are named salvaged-ID");
        else if (meta.Loss is { } loss)
            report.AddMetadata($"Recent changes to users, indexes and keyspaces may be missing, because {loss}");

        var hasPeers = layout.Map is { Nodes.Count: > 1 }
            || _groups.Values.Any(group => group.State?.Configuration is { Voters.Count: > 1 });
        if (hasPeers)
            report.AddMetadata("This node is one of several, so the result may lack their newest writes and include "
                + "unacknowledged ones. If any other node has survived, use kvctl cluster recover instead");

        if (_groups.Values.All(group => group.Loss is null)) return;
        foreach (var range in layout.Ranges)
        {
            if (range.Group.Loss is { } loss) report.AddStale(range, loss);
            else if (range.Group.ClosedRanges.Contains(range.Descriptor.Id))
                report.AddStale(range, "it was being moved to another group");
        }

        foreach (var (keyspace, keys) in layout.Gaps())
            report.AddMissing(keyspace, keys, "the checkpoint of its group is lost, or older than the range");
    }
}
