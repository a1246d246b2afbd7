using System.Globalization;
using KvStore.Raft;
using KvStore.StateMachine.Placement;
using KvStore.Storage.FileSystem;

namespace KvStore.Node.Startup;

/// <summary>
/// A node's data directory, locked and known to be this node's: LOCK, IDENTITY, PEERS, wal/, groups/&lt;id&gt;/.
/// </summary>
internal sealed class DataDirectory : IDisposable
{
    private readonly IFileSystem _fileSystem;
    private readonly IDisposable _lock;

    private DataDirectory(IFileSystem fileSystem, string path, IDisposable @lock, NodeIdentity identity) =>
        (_fileSystem, Path, _lock, Identity, Removed) =
        (fileSystem, path, @lock, identity, new Tombstones(fileSystem, path));

    public string Path { get; }
    public NodeIdentity Identity { get; private set; }
    public string Wal => $"{Path}/wal";
    public Tombstones Removed { get; }

    /// <summary>Its replica of the meta group is the one that a founder gets at the first start.</summary>
    public bool IsAsFounded =>
        Identity.Admission == AdmissionState.InitialMember && !Removed.HasAny(GroupId.Meta);

    /// <exception cref="NodeStartException">In use, or of another node. Whether it is of another cluster
    /// <see cref="FirstStart"/> finds out.</exception>
    /// <exception cref="IOException">It cannot be made, read or written.</exception>
    public static DataDirectory Open(NodeOptions options, IFileSystem fileSystem, SeededRandom random)
    {
        var path = options.DataDirectory;
        var held = Hold(path, fileSystem);
        try
        {
            if (fileSystem.DirectoryExists($"{path}/{DoomedName}")) fileSystem.DeleteDirectory($"{path}/{DoomedName}");
            return new DataDirectory(fileSystem, path, held, OpenIdentity(options, fileSystem, random));
        }
        catch
        {
            held.Dispose();
            throw;
        }
    }

    /// <summary>Locks the directory, and makes it if there is none.</summary>
    /// <exception cref="NodeStartException">It is in use.</exception>
    /// <exception cref="IOException">It cannot be made.</exception>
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
        // IDENTITY and PEERS as they are read next must stay, though the process that renamed them into place may have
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
                throw new NodeStartException(
                    $"the data directory {path} belongs to node {identity.Node}, not to node {options.Id}: correct the "
                    + "node id or the directory");
            return identity;
        }
        RefuseLeftovers(path, fileSystem);
        if (options.Id == NodeId.None) options = options.Of(new NodeId(1));
        if (options.Founders.All(founder => founder.Id != options.Id))
            throw new NodeStartException(
                $"node {options.Id} is not in 'founders': correct the node id, or use 'join' to add the node to a "
                + "running cluster");
        identity =
            new NodeIdentity(ClusterId.Compute(options.Token, options.Founders), options.Id,
                NodeIdentity.DrawIncarnation(random));
        identity.Write(fileSystem, path);
        return identity;
    }

    /// <exception cref="NodeStartException">There is data in it, though nothing says whose.</exception>
    public static void RefuseLeftovers(string path, IFileSystem fileSystem)
    {
        if (fileSystem.List(path).FirstOrDefault(name => name is "wal" or "groups" && !IsNewVolume($"{path}/{name}"))
            is { } left)
            throw new NodeStartException(
                $"the data directory {path} contains '{left}' but no IDENTITY: restore that file if the data belongs "
                + "to this node, or configure another directory");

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
        return [.. _fileSystem.List(path).Where(name => name != "lost+found").Select(Parse).Order()];

        GroupId Parse(string name) => ulong.TryParse(name, NumberStyles.None, CultureInfo.InvariantCulture, out var id)
            ? new GroupId(id)
            : throw new NodeStartException(
                $"{path}/{name} is not the directory of a group: move it out of the data directory");
    }

    /// <summary>
    /// Says whose files will be there, before anything else of them is: a state that cannot be read does not. A copy
    /// lies outside the group's directory, all of which may be damaged.
    /// </summary>
    public void Name(GroupId group, ReplicaId replica)
    {
        if (!_fileSystem.DirectoryExists(Group(group))) _fileSystem.CreateDirectory(Group(group));
        WriteName(Path, $"{ReplicaName}-{group}", replica);
        WriteName(Group(group), ReplicaName, replica);
    }

    /// <summary>None of a founder's replica while members cannot change, and when both files are damaged.</summary>
    public ReplicaId NameOf(GroupId group) =>
        ReadName(Group(group), ReplicaName) is { Value: > 0 } name ? name
        // The copy outlives its replica, and not every release writes one for the next.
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
        catch (Exception damage) when (damage is InvalidDataException or IOException)
        {
            return ReplicaId.None;
        }
    }

    private const string ReplicaName = "REPLICA", ReplicaLine = "kvstore-replica 1";

    /// <summary>A removed replica's files go: at one stroke, so that no start finds half of them.</summary>
    public void Delete(GroupId group)
    {
        var doomed = $"{Path}/{DoomedName}";
        _fileSystem.Rename(Group(group), doomed);
        _fileSystem.SyncDirectory($"{Path}/groups");
        _fileSystem.SyncDirectory(Path);
        _fileSystem.DeleteDirectory(doomed);
    }

    private const string DoomedName = "removed";

    public void Dispose() => _lock.Dispose();
}
