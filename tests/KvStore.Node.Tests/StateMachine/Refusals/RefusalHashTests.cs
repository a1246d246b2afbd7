using System.Security.Cryptography;
using System.Text;
using KvStore.Node.Tests.StateMachine.CrossRange;
using KvStore.Node.Tests.StateMachine.HandOffs;
using KvStore.Node.Tests.StateMachine.Transactions;
using KvStore.StateMachine;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Refusals;
using static KvStore.Node.Tests.StateMachine.GroupHarness;

namespace KvStore.Node.Tests.StateMachine.Refusals;

/// <summary>
/// Pins the state hash that results from refused commands. Replicas of different releases compare their hashes, so the
/// expected values must never change.
/// </summary>
public sealed class RefusalHashTests
{
    [Theory]
    [InlineData(4u, "33de863af00ab51b 7ea450b5cea93e2a 1df73366d6d6684d 837a31dd44845af0")]
    [InlineData(5u, "0266b2d3204a29e8 22cbed286a09b1a6 5cf8367625200a56 cfaeb0efa5c154c9")]
    public void Refusals_have_a_fixed_state_hash(uint version, string expected)
    {
        using var cluster = new HandOffHarness(version);
        using var set = GroupSet.OfTwo();
        foreach (var group in set.Groups) group.Version = version;
        var route = HandOffHarness.RouteOf(cluster.RangeOf("a"));
        var longKey = new string('k', 70) + "\n";
        ChangeClusterMap[] changes =
        [
            new(),
            new() { RemoveNode = 1 },
            new() { ReplicasPerGroup = 9 },
            new() { MoveReplica = new() { GroupId = 1 } },
            new() { AddNode = new() { NodeId = 5, Expected = true } },
            new() { AddNode = new() { Expected = true, ClientAddress = "höst" } },
            new() { CreateKeyspace = new() { Name = "default" } },
            new() { AddGroup = new() { GroupId = 9 } },
            new() { BeginHandOff = new() { Route = route, TargetGroup = 1 } },
            new() { SpreadPrefix = new() { KeyspaceId = 1, Prefix = Bytes("a/b/") } },
            new() { CommitHandOff = 9 },
        ];
        Transaction[] transactions =
        [
            Txn.Of(Txn.Put(longKey, "1"), Txn.Put(longKey, "2")),
            Txn.Of(Txn.GetAll("a/", "")),
            Txn.If(Txn.Exists("a"), [], [Txn.Nested(Txn.Of(Txn.Put("b", "1")))]),
            Txn.Of(new TransactionOperation { Put = new() { Key = Bytes("a"), Lease = 0xabc } }),
            Txn.Of(new TransactionOperation { Get = new() { Key = Bytes("a"), Revision = 9 } }),
            new() { Compares = { Txn.Value("a", (CompareRelation)(-1), "") } },
        ];
        var fenced = Put("a", "1");
        fenced.Fence = new() { Lock = "job", Token = 5 };
        var keep = new TransactionOperation { Put = new() { Key = Bytes("z"), KeepValue = true } };
        Assert.True(cluster.Apply(1, CreateRange(9, "", "", keyspace: KeyspaceId.System.Value)).Flag);

        List<CommandResult> results =
        [
            .. changes.Select(cluster.Change),
            .. transactions.Select(transaction => cluster.Write("a", Txn.Command(transaction))),
            cluster.Write("a", fenced),
            cluster.Apply(1, new() { CompactRange = new() { RangeId = 1, Epoch = 1, Revision = 9, Requested = true } }),
            cluster.Apply(1, new() { Migrate = new() { RangeId = 1, Epoch = 1, Complete = new() } }),
            set.Commit(Txn.Of(Txn.Put("a", "1"), keep)),
        ];

        Assert.All(results, result => Assert.Equal(version == 4, result.ReadRefusal()!.Code == RefusalCode.Text));
        Assert.Equal(expected, string.Join(' ',
            new[] { cluster[0], cluster[1], set[1], set[2] }.Select(group => $"{group.Machine.Hash:x16}")));
    }

    [Fact]
    public void The_texts_and_numbers_of_released_refusals_never_change()
    {
        var lines = Enum.GetValues<RefusalCode>().Where(code => LegacyRefusals.TemplateOf(code) is not null)
            .Select(code => $"{(int)code} {LegacyRefusals.TemplateOf(code)}");
        var digest = SHA256.HashData(Encoding.UTF8.GetBytes(string.Join('\n', lines)));
        Assert.Equal("b470c86cda126b04f16ac4d9a290f4d9", Convert.ToHexStringLower(digest[..16]));
    }
}
