using Google.Protobuf;
using KvStore.Node.Calls;
using KvStore.Raft;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Users;
using KvStore.Tests;

namespace KvStore.Node.Tests.Users;

/// <summary>
/// Changes users and roles during seeded crashes, partitions and pauses. A node may allow a read only if the user table
/// allowed it at some time in the last 5 s. In revision N of the table, the only permission is for user N to read key
/// N. Revision 0 has no users and allows everything.
/// </summary>
public sealed class WithdrawalTests
{
    private static readonly TimeSpan Bound = TimeSpan.FromSeconds(5), Step = TimeSpan.FromMilliseconds(100);

    [Fact]
    public void No_call_is_let_through_by_users_of_more_than_5_s_ago()
    {
        for (var seed = 1; seed <= TestSize.Of(3, 10); seed++)
            Assert.Empty(Run((ulong)seed, node => node.Users.Recent()));
    }

    [Fact]
    public void A_node_that_goes_by_what_it_heard_last_is_found() =>
        Assert.Contains(Enumerable.Range(1, 20), seed => Run((ulong)seed, node => node.Users.Last).Count > 0);

    [Fact]
    public void A_node_that_starts_without_a_quorum_knows_that_there_are_users()
    {
        using var cluster = VirtualCluster.Started(seed: 1);
        cluster.RunFor(Bound);
        Change(cluster, cluster.Nodes[0].Node, _ => { });
        cluster.RunFor(Bound);
        foreach (var node in cluster.Nodes) node.Crash();
        cluster.Nodes[0].Start();
        Assert.False(cluster.Nodes[0].Node.Users.Last.IsEmpty);
    }

    [Fact]
    public void A_node_that_starts_without_a_quorum_knows_that_an_etcd_keyspace_is_protected()
    {
        using var cluster = VirtualCluster.Started(seed: 1);
        cluster.RunFor(Bound);
        var first = cluster.Nodes[0].Node;
        var auth = new EtcdAuthRecord
        {
            Keyspace = "etcd", KeyspaceId = first.Map!.FindKeyspace("etcd")!.Id.Value, Enabled = true,
        };
        first.Writes.Propose(GroupId.Meta, new GroupCommand { ChangeUsers = new ChangeUsers { EtcdAuth = auth } },
            cluster.SoonEnough, CallRetry.WhenRefused, (_, _, _) => { });
        cluster.RunFor(Bound);
        Assert.True(first.Users.Last.Protects("etcd"));
        foreach (var node in cluster.Nodes) node.Crash();
        cluster.Nodes[0].Start();
        Assert.True(cluster.Nodes[0].Node.Users.Last.Protects("etcd"));
    }

    private static List<string> Run(ulong seed, Func<KvNode, UserTable?> usersOf)
    {
        using var cluster = VirtualCluster.Started(seed, configure: options => options with
        {
            CheckpointLogBytes = 1 << 10, FollowerLagBytesMax = 2 << 10, DataGroups = 1,
        });
        // Element N is the time at which revision N was superseded, that is, when any node first had a later revision.
        var ended = new List<MonotonicTime>();
        var findings = new List<string>();
        var acknowledged = 0UL;
        for (var step = 0; step < 600; step++)
        {
            if (step % 40 == 0) Disturb(cluster);
            var asked = cluster.Nodes[cluster.Random.Next(cluster.Nodes.Count)];
            if (asked.MayRun && cluster.Random.Chance(30))
                Change(cluster, asked.Node, revision => acknowledged = Math.Max(acknowledged, revision));
            cluster.RunFor(Step);
            foreach (var node in cluster.Up)
                while ((ulong)ended.Count < node.Node.Users.Last.State.Revision) ended.Add(cluster.Clock.Now);
            var over = ended.Count(end => cluster.Clock.Now - end > Bound - Step);
            findings.AddRange(
                from node in cluster.Nodes
                where node.MayRun && usersOf(node.Node) is { } users
                    && Enumerable.Range(0, over).Any(revision => Allows(users, (ulong)revision))
                select $"seed {seed}, step {step}: node {node.Id}");
        }
        Mend(cluster);
        cluster.RunFor(Bound * 2);
        cluster.RunUntil(
            () => cluster.Nodes.All(node => node.Node.Users.Recent() is { } users
                && users.State.Revision >= acknowledged && Allows(users, users.State.Revision)), Bound * 4);
        Assert.True(acknowledged > 0, $"seed {seed}: nothing was changed");
        return findings;
    }

    private static bool Allows(UserTable users, ulong revision) => users.IsEmpty
        || users.RightsOf($"{revision}")?.May(KeyPermissions.Read, "default", KeyOf(revision).Span, null) == true;

    private static ByteString KeyOf(ulong revision) => ByteString.CopyFromUtf8($"{revision:D6}");

    /// <summary>
    /// Proposes the next revision N, in which only user N can read key N. Even revisions delete the previous user. Odd
    /// revisions keep that user, who loses access to the previous key because the role changes.
    /// </summary>
    private static void Change(VirtualCluster cluster, KvNode node, Action<ulong> made)
    {
        var next = node.Users.Last.State.Revision + 1;
        var permission = new PermissionRecord
        {
            Keyspace = "default", Start = KeyOf(next), End = KeyOf(next + 1), Rights = (uint)KeyPermissions.Read,
        };
        var change = new ChangeUsers
        {
            Revision = next - 1, Users = { new UserRecord { Name = $"{next}", Roles = { "r" } } },
            Roles = { new RoleRecord { Name = "r", Permissions = { permission } } },
        };
        if (next % 2 == 0) change.DeletedUsers.Add($"{next - 1}");
        node.Writes.Propose(GroupId.Meta, new GroupCommand { ChangeUsers = change }, cluster.SoonEnough,
            CallRetry.WhenRefused,
            (_, result, error) =>
            {
                if (error is null && result.Status == CommandStatus.Ok) made(next);
            });
    }

    private static void Disturb(VirtualCluster cluster)
    {
        var node = cluster.Nodes[cluster.Random.Next(cluster.Nodes.Count)];
        switch (cluster.Random.Next(6))
        {
            case 0 when node.MayRun: node.Crash(); break;
            case 1 when node.MayRun:
                node.Crash();
                node.Start();
                break;
            case 2 when node.MayRun: node.Freeze(Bound + Step * 10); break;
            case 3: cluster.Network.Isolate(node.Id, cluster.Nodes.Select(each => each.Id).Except([node.Id])); break;
            default: Mend(cluster); break;
        }
    }

    private static void Mend(VirtualCluster cluster)
    {
        cluster.Network.Heal();
        foreach (var node in cluster.Nodes.Where(node => !node.IsUp)) node.Start();
    }
}
