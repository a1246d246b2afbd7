using System.Globalization;
using KvStore.Raft;
using KvStore.Storage.FileSystem;

namespace KvStore.Node.Startup;

/// <summary>
/// A node's data directory, locked and verified to belong to this node. It contains LOCK, IDENTITY, PEERS, wal/ and
/// groups/&lt;id&gt;/.
/// </summary>
internal sealed class DataDirectory : IDisposable
{
    private readonly IFileSystem _fileSystem;
    private IDisposable _lock;

    private DataDirectory(IFileSystem fileSystem, string path, IDisposable @lock, NodeIdentity identity) =>
        (_fileSystem, Path, _lock, Identity, Removed) =
        (fileSystem, path, @lock, identity, new ReplicaTombstones(fileSystem, path));

    public string Path { get; }
    public NodeIdentity Identity { get; private set; }
    public string Wal => $"{Path}/wal";
    public ReplicaTombstones Removed { get; }

    /// <summary>Whether the node is an initial member that still has its original replica of the meta group.</summary>
    public bool HasInitialMetaReplica =>
        Identity.Admission == AdmissionState.InitialMember && !Removed.HasAny(GroupId.Meta);

    /// <summary>Whether the node has ever been in contact with another node.</summary>
    public bool HasMetPeers => _fileSystem.FileExists($"{Path}/{PeerIdentities.FileName}");

    /// <summary>Whether the path now leads to no node's directory, or to that of another node. Thread-safe.</summary>
    /// <exception cref="IOException">The path cannot be examined.</exception>
    public bool IsGone => !_fileSystem.FileExists($"{Path}/{NodeIdentity.FileName}") || BelongsToOtherNode();

    /// <summary>Moves the lock to a copy that has taken the directory's place, and otherwise does nothing.</summary>
    public void LockAgain()
    {
        if (_fileSystem.TryLock($"{Path}/LOCK") is not { } held) return;

        _lock.Dispose();
        _lock = held;
    }

    private bool BelongsToOtherNode()
    {
        try
        {
            return NodeIdentity.Read(_fileSystem, Path) is { } found
                && !found.Incarnation.Span.SequenceEqual(Identity.Incarnation.Span);
        }
        catch (Exception unreadable) when (unreadable is IOException or NodeStartException)
        {
            // An unreadable identity proves nothing, and the scrubber reports it.
            return false;
        }
    }

    /// <exception cref="NodeStartException">The directory is in use or belongs to another node.
    /// <see cref="BootstrapSettingsCheck"/> checks whether it belongs to another cluster.</exception>
    /// <exception cref="IOException">The directory cannot be created, read or written.</exception>
    public static DataDirectory Open(NodeOptions options, IFileSystem fileSystem, SeededRandom random)
    {
        var path = options.DataDirectory;
        var held = Hold(path, fileSystem);
        try
        {
            if (fileSystem.DirectoryExists($"{path}/{TrashDirectoryName}"))
                fileSystem.DeleteDirectory($"{path}/{TrashDirectoryName}");
            return new DataDirectory(fileSystem, path, held, OpenIdentity(options, fileSystem, random));
        }
        catch
        {
            held.Dispose();
            throw;
        }
    }

    /// <summary>Locks the directory, and creates it first if it does not exist.</summary>
    /// <exception cref="NodeStartException">The directory is in use.</exception>
    /// <exception cref="IOException">The directory cannot be created.</exception>
    public static IDisposable Hold(string path, IFileSystem fileSystem)
    {
        if (fileSystem.FileExists(path))
            throw new NodeStartException(
                $"the data directory {path} is a file: move the file, or configure another directory");
        fileSystem.CreateDirectory(path);
        var held = fileSystem.TryLock($"{path}/LOCK")
            ?? throw new NodeStartException(
                $"the data directory {path} is in use by another process: stop that process, or configure another "
                + "directory");
        // IDENTITY and PEERS must be durable before they are read. The process that renamed them into place may have
        // failed to sync the directory.
        fileSystem.SyncDirectory(path);
        return held;
    }

    private static NodeIdentity OpenIdentity(NodeOptions options, IFileSystem fileSystem, SeededRandom random)
    {
        var path = options.DataDirectory;
        if (NodeIdentity.Read(fileSystem, path) is { } identity)
        {
            if (identity.Admission == AdmissionState.Unassigned)
                throw new NodeStartException(
                    $"the data directory {path} belongs to a node that has not joined its cluster yet: start the node "
                    + "with 'join', or delete the directory");
            if (options.Id != NodeId.None && identity.Node != options.Id)
            {
                var hasRunAlone =
                    options.Founders.Count > 1 && !fileSystem.FileExists($"{path}/{PeerIdentities.FileName}");
                throw new NodeStartException(
                    $"the data directory {path} belongs to node {identity.Node}, not to node {options.Id}: correct the "
                    + "node id or the directory"
                    + (hasRunAlone ? $". That node has only run alone. {BootstrapSettingsCheck.MergeRemedies}" : ""));
            }

            return identity;
        }
        RefuseLeftovers(path, fileSystem);
        if (options.Id == NodeId.None) options = options.Of(new NodeId(1));
        if (options.Founders.All(founder => founder.Id != options.Id))
            throw new NodeStartException(
                $"node {options.Id} is not in 'founders': correct the node id, or use 'join' to add the node to a "
                + "running cluster");
        identity = NodeIdentity.OfInitialMember(options, NodeIdentity.DrawIncarnation(random));
        identity.Write(fileSystem, path);
        return identity;
    }

    /// <exception cref="NodeStartException">The directory contains data but no IDENTITY file.</exception>
    public static void RefuseLeftovers(string path, IFileSystem fileSystem)
    {
        if (fileSystem.List(path).FirstOrDefault(name => name is "wal" or "groups" && !IsNewVolume($"{path}/{name}"))
            is { } left)
            throw new NodeStartException(
                $"the data directory {path} contains '{left}' but no IDENTITY: restore that file if the data belongs "
                + "to this node, or configure another directory") { MayBeCorruption = true };

        bool IsNewVolume(string child) => fileSystem.DirectoryExists(child) && fileSystem.List(child) is ["lost+found"];
    }

    /// <summary>Durably records that the cluster has admitted the node as a replacement.</summary>
    public void Admit(ReplicaId lostReplica)
    {
        var identity = Identity with { Admission = AdmissionState.Admitted, LostReplica = lostReplica };
        identity.Write(_fileSystem, Path);
        Identity = identity;
    }

    /// <summary>Makes the directory a member of another cluster. Durable when it returns.</summary>
    public void ChangeCluster(ReadOnlyMemory<byte> clusterId)
    {
        var identity = Identity with { ClusterId = clusterId };
        identity.Write(_fileSystem, Path);
        Identity = identity;
    }

    public string Group(GroupId group) => $"{Path}/groups/{group}";

    /// <summary>The groups that have a directory, in order.</summary>
    public IReadOnlyList<GroupId> Groups()
    {
        var path = $"{Path}/groups";
        if (!_fileSystem.DirectoryExists(path)) return [];
        // ext4 and the Finder of macOS create these entries.
        return [.. _fileSystem.List(path).Where(name => name is not ("lost+found" or ".DS_Store"))
            .Select(Parse).Order()];

        GroupId Parse(string name) => ulong.TryParse(name, NumberStyles.None, CultureInfo.InvariantCulture, out var id)
            ? new GroupId(id)
            : throw new NodeStartException(
                $"{path}/{name} is not the directory of a group: move it out of the data directory");
    }

    /// <summary>
    /// Records which replica the group's directory belongs to, before any other file is written there, so that the id
    /// is known even if the state is unreadable. A copy is stored outside the group's directory, because that whole
    /// directory may be corrupt.
    /// </summary>
    public void Name(GroupId group, ReplicaId replica)
    {
        if (!_fileSystem.DirectoryExists(Group(group))) _fileSystem.CreateDirectory(Group(group));
        WriteName(Path, $"{ReplicaName}-{group}", replica);
        WriteName(Group(group), ReplicaName, replica);
    }

    /// <summary>
    /// Returns the recorded replica id. Returns none if both files are corrupt, or for an initial member's replica
    /// while the cluster version does not allow membership changes.
    /// </summary>
    public ReplicaId NameOf(GroupId group) =>
        ReadName(Group(group), ReplicaName) is { Value: > 0 } name ? name
        // Ignore the backup file if it names a removed replica. Some releases do not update that file when they create
        // the replacement.
        : ReadName(Path, $"{ReplicaName}-{group}") is var copy && !Removed.Has(copy) ? copy : ReplicaId.None;

    private void WriteName(string directory, string file, ReplicaId replica)
    {
        if (ReadName(directory, file) != replica)
            DurableFile.Write(_fileSystem, directory, file, ChecksummedText.Encode(ReplicaLine, [$"{replica}"]));
    }

    private ReplicaId ReadName(string directory, string file)
    {
        try
        {
            return DurableFile.Read(_fileSystem, $"{directory}/{file}") is { } content
                && ChecksummedText.Decode(ReplicaLine, content) is [[var word, ..], ..]
                && ulong.TryParse(word, CultureInfo.InvariantCulture, out var id)
                ? new ReplicaId(id) : ReplicaId.None;
        }
        catch (Exception corruption) when (corruption is InvalidDataException or IOException)
        {
            return ReplicaId.None;
        }
    }

    private const string ReplicaName = "REPLICA", ReplicaLine = "kvstore-replica 1";

    /// <summary>
    /// Deletes a removed replica's files. The directory is renamed first, so that a restart never finds only some of
    /// them.
    /// </summary>
    public void Delete(GroupId group)
    {
        var doomed = $"{Path}/{TrashDirectoryName}";
        _fileSystem.Rename(Group(group), doomed);
        var name = $"{Path}/{ReplicaName}-{group}";
        if (_fileSystem.FileExists(name)) _fileSystem.DeleteFile(name);
        _fileSystem.SyncDirectory($"{Path}/groups");
        _fileSystem.SyncDirectory(Path);
        _fileSystem.DeleteDirectory(doomed);
    }

    private const string TrashDirectoryName = "removed";

    public void Dispose() => _lock.Dispose();
}
