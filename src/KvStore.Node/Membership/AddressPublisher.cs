using KvStore.Node.Calls;
using KvStore.Node.Time;
using KvStore.Raft;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Protos.Commands;
using Microsoft.Extensions.Logging;

namespace KvStore.Node.Membership;

/// <summary>
/// Updates this node's addresses, location and capacity in the cluster map when they differ from its configuration.
/// </summary>
internal sealed class AddressPublisher(NodeOptions options, Func<ClusterMap?> newest, GroupCalls calls,
    ITimeSource time, ILogger logger)
{
    private static readonly TimeSpan AnswerTime = TimeSpan.FromSeconds(5);

    private int _isTelling;

    /// <summary>
    /// Compares the map with this node's configuration, and requests an update if they differ. Called on any thread for
    /// the first map and for each change.
    /// </summary>
    public void Compare(ClusterMap map)
    {
        if (options.Own is not { } own || map.AwaitsRaise() || map.Find(own.Id) is not { } known
            || (NewLocation(own, known) ?? NewAddresses(own, known) ?? NewCapacity(known)) is not { } change
            || Interlocked.Exchange(ref _isTelling, 1) != 0)
            return;
        calls.Call(GroupId.Meta, new GroupCommand { ChangeClusterMap = change }, time.Now + AnswerTime,
            CallRetry.UntilAnswered, (_, result, error) => Answered(map, result, error));
    }

    /// <summary>
    /// Returns the change that updates this node's region and zone, or null if none is needed. An empty setting keeps
    /// the stored value, because a node needs these settings only to join.
    /// </summary>
    private static ChangeClusterMap? NewLocation(InitialNode own, NodeDescriptor known)
    {
        var region = own.Region.Length > 0 ? own.Region : known.Region;
        var zone = own.Zone.Length > 0 ? own.Zone : known.Zone;
        return (region, zone) == (known.Region, known.Zone) ? null
            : new() { SetNodeLocation = new() { NodeId = own.Id.Value, Region = region, Zone = zone } };
    }

    private ChangeClusterMap? NewCapacity(NodeDescriptor known)
    {
        var groups = options.Memory.GroupsMax < GroupChanges.DataGroupsMax ? options.Memory.GroupsMax : 0;
        return groups == known.GroupsMax ? null
            : new() { SetNodeCapacity = new() { NodeId = known.Id.Value, GroupsMax = (uint)groups } };
    }

    private ChangeClusterMap? NewAddresses(InitialNode own, NodeDescriptor known)
    {
        if ((known.ClientAddress, known.PeerAddress, known.EtcdPorts)
            == (own.ClientAddress, own.PeerAddress, options.EtcdPorts))
            return null;
        return new()
        {
            SetNodeAddresses = new()
            {
                NodeId = own.Id.Value, ClientAddress = own.ClientAddress, PeerAddress = own.PeerAddress,
                EtcdPorts = options.EtcdPorts,
            },
        };
    }

    private void Answered(ClusterMap compared, CommandResult result, NodeError? error)
    {
        Volatile.Write(ref _isTelling, 0);
        if (error is null && result.Status != CommandStatus.Ok)
            NodeLogMessages.AddressRefused(logger, result.DescribeRefusal());
        // Compare again, because a map that arrived while the call was in flight has not been compared yet.
        else if (newest() is { } map
            && (error is null ? map.Revision != compared.Revision : error.Code != NodeErrorCode.Internal))
            Compare(map);
    }
}
