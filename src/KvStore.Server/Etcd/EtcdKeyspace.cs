using KvStore.Raft;
using KvStore.Server.Access;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Ranges;

namespace KvStore.Server.Etcd;

/// <summary>The keyspace that a caller sees as one etcd cluster. It has exactly one range.</summary>
internal readonly record struct EtcdKeyspace(string Name, RangeDescriptor Range, Caller Caller)
{
    public GroupId Group => Range.Group;

    public RangeRoute Route => new(Range.Id, Range.Epoch);
}
