using KvStore.Etcd;
using KvStore.Raft;
using KvStore.Server.Access;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Ranges;

namespace KvStore.Server.Etcd;

/// <summary>The keyspace that a caller sees as one etcd cluster. It has exactly one range.</summary>
internal readonly record struct EtcdKeyspace(string Name, RangeDescriptor Range, Caller Caller)
{
    /// <summary>The member ids for which a client has raised the NOSPACE alarm.</summary>
    public IReadOnlyList<ulong> RaisedAlarms { get; init; } = [];

    public GroupId Group => Range.Group;

    public RangeRoute Route => new(Range.Id, Range.Epoch);

    /// <summary>As in etcd, a raised alarm refuses every put and every new lease.</summary>
    public void RequireNoAlarm()
    {
        if (RaisedAlarms.Count > 0) throw EtcdError.NoSpace.ToException();
    }
}
