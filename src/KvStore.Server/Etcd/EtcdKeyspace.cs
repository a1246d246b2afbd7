using KvStore.Raft;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Ranges;

namespace KvStore.Server.Etcd;

/// <summary>A keyspace that clients see as one etcd cluster. It has exactly one range.</summary>
internal readonly record struct EtcdKeyspace(string Name, RangeDescriptor Range)
{
    public GroupId Group => Range.Group;

    public RangeRoute Route => new(Range.Id, Range.Epoch);
}
