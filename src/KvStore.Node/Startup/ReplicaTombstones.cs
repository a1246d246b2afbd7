using System.Globalization;
using KvStore.Raft;
using KvStore.Storage.FileSystem;

namespace KvStore.Node.Startup;

/// <summary>
/// The replicas that were removed from this node, stored in the file REMOVED. Without this record, a node with an
/// outdated cluster map would create them again without their votes. Thread-safe.
/// </summary>
internal sealed class ReplicaTombstones
{
    private const string FileName = "REMOVED";
    private const string FirstLine = "kvstore-removed 1";

    private readonly IFileSystem _fileSystem;
    private readonly string _directory;
    private readonly Lock _lock = new();
    private readonly SortedDictionary<ReplicaId, GroupId> _removed = [];

    /// <exception cref="NodeStartException">The file is corrupt.</exception>
    public ReplicaTombstones(IFileSystem fileSystem, string directory)
    {
        (_fileSystem, _directory) = (fileSystem, directory);
        var path = $"{directory}/{FileName}";
        if (DurableFile.Read(fileSystem, path) is not { } content) return;
        try
        {
            foreach (var line in ChecksummedText.Decode(FirstLine, content))
                _removed.Add(new ReplicaId(Number(line[0])), new GroupId(Number(line[1])));
        }
        catch (Exception corruption) when (
            corruption is InvalidDataException or FormatException or IndexOutOfRangeException
            or OverflowException or ArgumentException)
        {
            throw new NodeStartException(
                $"{path} is corrupted ({corruption.Message}): start this node with an empty data directory, "
                + "then run kvctl "
                + "node replace", corruption);
        }
    }

    public bool Has(ReplicaId replica)
    {
        lock (_lock) return _removed.ContainsKey(replica);
    }

    /// <summary>Whether any replica of the group has been removed from this node.</summary>
    public bool HasAny(GroupId group)
    {
        lock (_lock) return _removed.ContainsValue(group);
    }

    /// <summary>
    /// Durably records the removal. The replica's data may be deleted only after this method returns.
    /// </summary>
    public void Add(GroupId group, ReplicaId replica)
    {
        lock (_lock)
        {
            if (!_removed.TryAdd(replica, group)) return;
            DurableFile.Write(
                _fileSystem, _directory, FileName,
                ChecksummedText.Encode(FirstLine, _removed.Select(pair => $"{pair.Key} {pair.Value}")));
        }
    }

    private static ulong Number(string text) => ulong.Parse(text, NumberStyles.None, CultureInfo.InvariantCulture);
}
