using KvStore.Etcd.V3;
using KvStore.Node;
using KvStore.Node.Keyspaces;
using KvStore.Node.Time;
using KvStore.Server.Access;
using KvStore.Server.Requests;
using KvStore.StateMachine.Protos.Commands;
using AlarmAction = KvStore.Etcd.V3.AlarmRequest.Types.AlarmAction;

namespace KvStore.Server.Etcd;

/// <summary>
/// Raises and disarms the NOSPACE alarms that clients ask for. They are stored in the cluster map, from which every
/// node enforces them.
/// </summary>
internal sealed class ManualAlarms(KeyspaceOperations keyspaces, AccessGate gate, ITimeSource time)
{
    /// <summary>Returns the alarm that the request has raised or disarmed, or all alarms for a Get request.</summary>
    public async Task<IEnumerable<AlarmMember>> ServeAsync(AlarmRequest request, EtcdKeyspace keyspace,
        RequestContext context)
    {
        // The forwarding node, which collects the alarms of all replicas, has handled the manual alarms.
        if (context.IsForwarded) return [];
        if (request.Action == AlarmAction.Get) return keyspace.RaisedAlarms.Select(AlarmOf);
        var raises = request.Action == AlarmAction.Activate;
        if (raises && request.Alarm == AlarmType.Corrupt)
            throw UnsupportedCallErrors.Because("only NOSPACE can be raised; 'kvctl replica verify' finds corruption",
                context);
        var disarms = request.Action == AlarmAction.Deactivate && keyspace.RaisedAlarms.Contains(request.MemberID);
        if (request.Alarm != AlarmType.Nospace || !(raises || disarms)) return [];
        var access = new AccessRequest(context.MethodName, Scope.Cluster)
        {
            Subject = $"keyspace {keyspace.Name}", AllowsEtcdRoot = true,
        };
        if (gate.IsOn
            && await gate.DecideAsync(keyspace.Caller, access, context.CancellationToken).ConfigureAwait(false)
                is { } refusal)
            throw new NodeException(refusal);
        var alarm = new SetSpaceAlarm
        {
            KeyspaceId = keyspace.Range.Keyspace.Value, MemberId = request.MemberID, Raised = raises,
        };
        await keyspaces.SetAlarmAsync(alarm, CallTimeLimit.Deadline(context, time)).ConfigureAwait(false);
        return [AlarmOf(request.MemberID)];
    }

    private static AlarmMember AlarmOf(ulong member) => new() { MemberID = member, Alarm = AlarmType.Nospace };
}
