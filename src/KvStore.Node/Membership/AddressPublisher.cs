using System.Text;
using KvStore.Node.Calls;
using KvStore.Node.Time;
using KvStore.Raft;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Protos.Commands;
using Microsoft.Extensions.Logging;

namespace KvStore.Node.Membership;

/// <summary>Updates this node's addresses in the cluster map whenever they differ from its configuration.</summary>
internal sealed class AddressPublisher(NodeOptions options, Func<ClusterMap?> newest, GroupCalls calls,
    ITimeSource time, ILogger logger)
{
    private static readonly TimeSpan AnswerTime = TimeSpan.FromSeconds(5);

    private int _isTelling;

    /// <summary>Called on any thread for the first map and for each change.</summary>
    public void Compare(ClusterMap map)
    {
        var etcdPorts = map.ClusterVersion >= ClusterVersions.Etcd ? options.EtcdPorts : "";
        if (options.Own is not { } own || map.ClusterVersion < ClusterVersions.ChangingMap
            || map.Find(own.Id) is not { } known
            || (known.ClientAddress, known.PeerAddress, known.EtcdPorts)
                == (own.ClientAddress, own.PeerAddress, etcdPorts)
            || Interlocked.Exchange(ref _isTelling, 1) != 0)
            return;
        var change = new SetNodeAddresses
        {
            NodeId = own.Id.Value, ClientAddress = own.ClientAddress, PeerAddress = own.PeerAddress,
            EtcdPorts = etcdPorts,
        };
        calls.Call(GroupId.Meta,
            new GroupCommand { ChangeClusterMap = new ChangeClusterMap { SetNodeAddresses = change } },
            time.Now + AnswerTime, CallRetry.UntilAnswered, Answered);
    }

    private void Answered(LogIndex index, CommandResult result, NodeError? error)
    {
        Volatile.Write(ref _isTelling, 0);
        if (error is null && result.Status != CommandStatus.Ok)
            NodeLog.AddressRefused(logger, Encoding.UTF8.GetString(result.Response ?? []));
        else if (error is { Code: not NodeErrorCode.Internal } && newest() is { } map) Compare(map);
    }
}
