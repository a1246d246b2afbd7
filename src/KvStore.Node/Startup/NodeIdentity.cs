using System.Buffers.Binary;
using System.Globalization;
using KvStore.Raft;
using KvStore.StateMachine.Placement;
using KvStore.Storage.FileSystem;

namespace KvStore.Node.Startup;

/// <summary>
/// The content of the file IDENTITY, which names the cluster and node that own a data directory. The incarnation is
/// generated randomly when the directory is created, so that a wiped node is not mistaken for the node that has voted
/// before (docs/internals/formats/node-directory.md).
/// </summary>
public sealed record NodeIdentity(ReadOnlyMemory<byte> ClusterId, NodeId Node, ReadOnlyMemory<byte> Incarnation)
{
    public const int IncarnationBytes = 16;

    /// <summary>How the directory obtained its identity, or what it still waits for.</summary>
    public AdmissionState Admission { get; init; }

    /// <summary>
    /// The highest replica id that was lost with an earlier directory of this node, or none. It increases with each
    /// replacement, so it also orders the directories that have held one node identity.
    /// </summary>
    public ReplicaId LostReplica { get; init; }

    /// <summary>The value of <c>joined-after</c> that encodes a directory that awaits a replacement.</summary>
    private const ulong StoredAwaitingReplacement = ulong.MaxValue;

    internal const string FileName = "IDENTITY";
    private const string FirstLine = "kvstore-identity 1";

    /// <summary>
    /// Whether this node's replica with the given id belongs to this directory, and not to an earlier, lost directory.
    /// </summary>
    internal bool MayOwn(ReplicaId replica) => Admission != AdmissionState.AwaitingReplacement && replica > LostReplica;

    /// <summary>The id that seeds the checksums of the node's WAL.</summary>
    internal ulong WalId => BinaryPrimitives.ReadUInt64LittleEndian(Incarnation.Span);

    /// <summary>Returns the identity of an initial member's new directory.</summary>
    internal static NodeIdentity OfInitialMember(NodeOptions options, ReadOnlyMemory<byte> incarnation)
    {
        var token = options.NeedsUniqueClusterId ? UniqueToken(options.Token, incarnation) : options.Token;
        return new(StateMachine.Placement.ClusterId.Compute(token, options.Founders), options.Id, incarnation);
    }

    /// <summary>
    /// Returns the text from which the cluster id was computed, or null if the cluster was bootstrapped with another
    /// token or other initial members.
    /// </summary>
    internal string? FindBootstrapToken(string token, IReadOnlyList<InitialNode> founders) =>
        Array.Find([token, UniqueToken(token, Incarnation)],
            each => StateMachine.Placement.ClusterId.Compute(each, founders).Span.SequenceEqual(ClusterId.Span));

    private static string UniqueToken(string token, ReadOnlyMemory<byte> incarnation) =>
        $"{token}/{Convert.ToHexStringLower(incarnation.Span)}";

    /// <summary>Reads the identity, or returns null if the directory has none yet.</summary>
    /// <exception cref="NodeStartException">The file is corrupt.</exception>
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
            var node = new NodeId(ulong.Parse(words["node"], CultureInfo.InvariantCulture));
            var (admission, lost) = DecodeAdmission(node, words.GetValueOrDefault("joined-after"));
            return new NodeIdentity(Convert.FromHexString(words["cluster"]), node, incarnation)
            {
                Admission = admission, LostReplica = lost,
            };
        }
        catch (Exception corruption) when (corruption is InvalidDataException or FormatException or KeyNotFoundException
            or IndexOutOfRangeException or OverflowException or ArgumentException)
        {
            throw new NodeStartException(
                $"{path} is corrupted ({corruption.Message}): start this node with an empty data directory, "
                + "then run kvctl "
                + "node replace", corruption);
        }
    }

    internal void Write(IFileSystem fileSystem, string directory) =>
        DurableFile.Write(fileSystem, directory, FileName, ChecksummedText.Encode(FirstLine,
        [$"cluster {Convert.ToHexStringLower(ClusterId.Span)}", $"node {Node}",
            $"incarnation {Convert.ToHexStringLower(Incarnation.Span)}",
            .. EncodeAdmission()]));

    private string[] EncodeAdmission() => Admission switch
    {
        AdmissionState.AwaitingReplacement => [$"joined-after {StoredAwaitingReplacement}"],
        AdmissionState.Admitted => [$"joined-after {LostReplica}"],
        _ => [],
    };

    private static (AdmissionState, ReplicaId) DecodeAdmission(NodeId node, string? joinedAfter)
    {
        if (node == NodeId.None) return (AdmissionState.Unassigned, ReplicaId.None);
        if (joinedAfter is null) return (AdmissionState.InitialMember, ReplicaId.None);
        var stored = ulong.Parse(joinedAfter, CultureInfo.InvariantCulture);
        return stored == StoredAwaitingReplacement
            ? (AdmissionState.AwaitingReplacement, ReplicaId.None) : (AdmissionState.Admitted, new ReplicaId(stored));
    }

    internal static byte[] DrawIncarnation(SeededRandom random)
    {
        var incarnation = new byte[IncarnationBytes];
        BinaryPrimitives.WriteUInt64LittleEndian(incarnation, random.Next());
        BinaryPrimitives.WriteUInt64LittleEndian(incarnation.AsSpan(8), random.Next());
        return incarnation;
    }
}
