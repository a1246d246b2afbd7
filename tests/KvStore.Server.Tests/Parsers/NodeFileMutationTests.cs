using System.Text;
using KvStore.Node;
using KvStore.Node.Replicas;
using KvStore.Node.Scrubbing;
using KvStore.Node.Startup;
using KvStore.Raft;
using KvStore.Server.Identity;
using KvStore.Simulation.MemoryStorage;
using KvStore.StateMachine.Placement;
using KvStore.Storage;
using KvStore.Tests;
using Microsoft.Extensions.Logging.Abstractions;

namespace KvStore.Server.Tests.Parsers;

/// <summary>Covers the checksummed text files in a node's data directory.</summary>
public sealed class NodeFileMutationTests
{
    private const string Data = "/data", Incarnation = "000102030405060708090a0b0c0d0e0f";

    private static readonly NodeOptions Options = new()
    {
        Id = new NodeId(1), DataDirectory = Data, Token = "token",
        Founders = [new InitialNode(new NodeId(1), "127.0.0.1:1", "127.0.0.1:2")],
    };

    private static readonly string Cluster =
        Convert.ToHexStringLower(ClusterId.Compute(Options.Token, Options.Founders).Span);

    /// <summary>The valid content of each file, without the line that holds the checksum.</summary>
    private static readonly Dictionary<string, string> Texts = new()
    {
        ["IDENTITY"] = $"kvstore-identity 1\ncluster {Cluster}\nnode 1\nincarnation {Incarnation}\njoined-after 4\n",
        ["PEERS"] = $"kvstore-peers 1\n2 {Incarnation} 0\n3 {Incarnation} 7\n",
        ["REMOVED"] = "kvstore-removed 1\n2 1\n3 2\n",
        ["REPLICA-2"] = "kvstore-replica 1\n12\n",
        ["TOKEN"] = "kvstore-token 1\ntoken 0a0b\naddresses 0c0d\n",
        ["RUNS"] = "kvstore-runs 1\n1 77 0\n2 78 40\n",
        ["PEER-RUNS"] = $"kvstore-peer-runs 1\n2 {Incarnation} 1 77 40 9\n",
        ["OUTDATED"] = "kvstore-outdated 1\n9\nrolled back\n",
        ["SEPARATED"] = $"kvstore-separated 1\ncluster {Cluster}\n1 a:1 a:2 b:1 b:2\n",
        ["SCRUB"] = "kvstore-scrub 1\n100 90\nwal 4096\n",
    };

    private static readonly byte[][] Tokens =
        [.. ((string[])["\n", " ", "-", "99999999999999999999", "\n2 00\n", "\nnode 1\n"]).Select(Bytes)];

    public static TheoryData<string> Files => new(Texts.Keys);

    [Theory, MemberData(nameof(Files))]
    public void A_mutated_file_is_ignored_or_refused_by_name(string file) =>
        new Mutations(WithChecksum(Bytes(Texts[file]))) { Count = 50, Tokens = Tokens }.Check(
            content => Load(file, content), error => IsClearError(file, error));

    [Theory, MemberData(nameof(Files))]
    public void A_malformed_file_with_a_correct_checksum_is_ignored_or_refused_by_name(string file) =>
        new Mutations(Bytes(Texts[file])) { Count = 400, Tokens = Tokens }.Check(
            text => Load(file, WithChecksum(text)), error => IsClearError(file, error));

    [Theory]
    [InlineData("IDENTITY", "node 1", "node 1\nnode 1")]
    [InlineData("IDENTITY", "node 1", "node 99999999999999999999")]
    [InlineData("IDENTITY", Incarnation, "0001")]
    [InlineData("PEERS", "\n3 ", "\n2 ")]
    [InlineData("PEERS", "\n3 ", "\n-3 ")]
    [InlineData("REMOVED", "\n3 ", "\n2 ")]
    [InlineData("REMOVED", "\n3 ", "\n99999999999999999999 ")]
    public void A_duplicate_key_or_a_value_out_of_range_is_refused_by_name(string file, string valid, string malformed)
    {
        var content = WithChecksum(Bytes(Texts[file].Replace(valid, malformed, StringComparison.Ordinal)));
        var error = Assert.Throws<NodeStartException>(() => Load(file, content));
        Assert.True(IsClearError(file, error), error.Message);
    }

    private static bool IsClearError(string file, Exception error) =>
        error is NodeStartException && error.Message.Contains($"{Data}/{file}", StringComparison.Ordinal);

    private static byte[] Bytes(string text) => Encoding.UTF8.GetBytes(text);

    /// <summary>
    /// Appends a valid checksum line. Invalid UTF-8 is replaced first, because the reader verifies the checksum of the
    /// decoded text.
    /// </summary>
    private static byte[] WithChecksum(byte[] text)
    {
        var decoded = Bytes(Encoding.UTF8.GetString(text));
        return [.. decoded, .. Bytes($"crc {Crc32C.Of(decoded):x8}\n")];
    }

    private static void Load(string file, byte[] content)
    {
        var disk = new MemoryFileSystem();
        var log = NullLogger.Instance;
        disk.CreateDirectory(Data);
        DurableFile.Write(disk, Data, file, content);
        if (file == "IDENTITY")
        {
            // At startup, a node derives the WAL's id from the incarnation, so that must not throw either.
            _ = NodeIdentity.Read(disk, Data)!.WalId;
            return;
        }

        using var directory = DataDirectory.Open(Options, disk, new SeededRandom(1));
        switch (file)
        {
            case "PEERS": _ = new PeerIdentities(disk, Data, directory.Identity, () => null, log); break;
            case "REMOVED": directory.Removed.HasAny(GroupId.Meta); break;
            case "REPLICA-2": directory.NameOf(new GroupId(2)); break;
            case "TOKEN": new TokenCheck(Options, directory, null, disk).Run(new(() => []), log); break;
            case "RUNS": NodeStartHistory.Begin(disk, Data, 79, 50, log); break;
            case "PEER-RUNS": new PeerStartHistory(disk, Data, log).Dispose(); break;
            case "OUTDATED":
                _ = new OutdatedReplicas(disk, Data, () => throw new InvalidOperationException("No node runs."), log);
                break;
            case "SEPARATED": ClonedClusterConverter.Run(Options, directory, null, new(() => []), disk, log); break;
            case "SCRUB": ScrubProgress.Read(disk, Data); break;
            default: throw new ArgumentOutOfRangeException(nameof(file), file, "The file has no reader.");
        }
    }
}
