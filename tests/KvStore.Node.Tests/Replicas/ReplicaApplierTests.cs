using KvStore.Node.Replicas;
using KvStore.Node.Tests.StateMachine;
using KvStore.Raft;
using Microsoft.Extensions.Logging.Abstractions;

namespace KvStore.Node.Tests.Replicas;

public sealed class ReplicaApplierTests
{
    /// <summary>They were on their way while it was installed. The next checkpoint would keep the old ones.</summary>
    [Fact]
    public void Entries_that_a_snapshot_covers_do_not_bring_their_members_back()
    {
        var (earlier, installed) = (new Configuration([new(1), new(2)]), new Configuration([new(1), new(3)]));
        using var group = GroupHarness.WithRange(out _);
        group.Machine.Configuration = installed;
        var replica = new GroupReplica(new GroupId(1), new ReplicaId(1), null!, null!,
            new ReplicaView(RaftRole.Follower, new Term(1), NodeId.None, installed), group.Machine);
        var options = new NodeOptions { Id = new NodeId(1), DataDirectory = "/data", Founders = [], Token = "token" };
        var applier = new ReplicaApplier(replica, null!, group.Machine,
            new ApplierServices(options, null!, null!, null!, NullLogger.Instance)
            {
                Time = null!, MapApplied = null!, StartLongApplyWorker = null!, LockWaits = null!, Checkpointed = null!,
            });

        var change = new Entry(new Term(1), new LogIndex(1), EntryKind.ConfigurationChange, earlier.Encode());
        applier.Do(ApplyJob.Apply(applier, new ApplyJob.Committed([change], [], earlier)));

        Assert.Equal(installed, group.Machine.Configuration);
    }
}
