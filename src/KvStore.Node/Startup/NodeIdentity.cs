using System.Buffers.Binary;
using System.Globalization;
using KvStore.Raft;
using KvStore.Storage.FileSystem;

namespace KvStore.Node.Startup;

/// <summary>
/// Whose a data directory is: the file IDENTITY. The incarnation is drawn when the directory is made, so that a node
/// whose directory was wiped is not taken for the one that has voted before (docs/internals/formats/node-directory.md).
/// </summary>
public sealed record NodeIdentity(ReadOnlyMemory<byte> ClusterId, NodeId Node, ReadOnlyMemory<byte> Incarnation)
{
    public const int IncarnationBytes = 16;

    /// <summary>
    /// Of a node that joined a running cluster: only greater replica ids are its own, others were lost with an earlier
    /// machine. Null for a founder.
    /// </summary>
    public ReplicaId? JoinedAfter { get; init; }

    /// <summary>As <see cref="JoinedAfter"/>: the node is to get the place of a lost one, and has it not yet.</summary>
    public static readonly ReplicaId NoPlaceYet = new(ulong.MaxValue);

    internal bool AwaitsPlace => JoinedAfter == NoPlaceYet;

    /// <summary>Orders the directories that have had one node's place: that of a later one is greater.</summary>
    public ReplicaId Place => AwaitsPlace ? ReplicaId.None : JoinedAfter.GetValueOrDefault();

    internal const string FileName = "IDENTITY";
    private const string FirstLine = "kvstore-identity 1";

    /// <summary>The directory of a node that joins has an incarnation first, and then a place in the cluster.</summary>
    internal bool HasPlace => Node != NodeId.None;

    /// <summary>The id that the node's WAL seeds its checksums with.</summary>
    internal ulong WalId => BinaryPrimitives.ReadUInt64LittleEndian(Incarnation.Span);

    /// <summary>Null when the directory has none yet.</summary>
    /// <exception cref="NodeStartException">The file is damaged.</exception>
    internal static NodeIdentity? Read(IFileSystem fileSystem, string directory)
    {
        var path = $"{directory}/{FileName}";
        if (DurableFile.Read(fileSystem, path) is not { } content) return null;
        try
        {
            var words = ChecksummedText.Decode(FirstLine, content).ToDictionary(line => line[0], line => line[1]);
            var incarnation = Convert.FromHexString(words["incarnation"]);
            if (incarnation.Length != IncarnationBytes)
                throw new InvalidDataException($"the incarnation is not {IncarnationBytes} bytes long");
            return new NodeIdentity(Convert.FromHexString(words["cluster"]),
                new NodeId(ulong.Parse(words["node"], CultureInfo.InvariantCulture)), incarnation)
            {
                JoinedAfter = words.TryGetValue("joined-after", out var replica)
                    ? new ReplicaId(ulong.Parse(replica, CultureInfo.InvariantCulture)) : null,
            };
        }
        catch (Exception damage) when (damage is InvalidDataException or FormatException or KeyNotFoundException
            or IndexOutOfRangeException or OverflowException or ArgumentException)
        {
            throw new NodeStartException(
                $"{path} is corrupted ({damage.Message}): start this node with an empty data directory, then run kvctl "
                + "node replace", damage);
        }
    }

    internal void Write(IFileSystem fileSystem, string directory) =>
        DurableFile.Write(fileSystem, directory, FileName, ChecksummedText.Encode(FirstLine,
        [$"cluster {Convert.ToHexStringLower(ClusterId.Span)}", $"node {Node}",
            $"incarnation {Convert.ToHexStringLower(Incarnation.Span)}",
            .. JoinedAfter is { } replica ? (string[])[$"joined-after {replica}"] : []]));

    internal static byte[] DrawIncarnation(SeededRandom random)
    {
        var incarnation = new byte[IncarnationBytes];
        BinaryPrimitives.WriteUInt64LittleEndian(incarnation, random.Next());
        BinaryPrimitives.WriteUInt64LittleEndian(incarnation.AsSpan(8), random.Next());
        return incarnation;
    }
}
