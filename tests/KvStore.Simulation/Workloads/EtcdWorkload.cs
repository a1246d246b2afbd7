using Google.Protobuf;
using KvStore.Node;
using KvStore.Node.Calls;
using KvStore.Raft;
using KvStore.Simulation.Clients;
using KvStore.Simulation.Running;
using KvStore.Simulation.World;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Leases;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Users;

namespace KvStore.Simulation.Workloads;

/// <summary>
/// Clients change the users, alarms, leases and keys of the keyspace "etcd" with the commands of the etcd API. No
/// acknowledged user change or raised alarm may be lost. Every lease must expire, even though each new leader extends
/// it. If one transaction deletes a key and puts it again, the key must restart at version 1.
/// </summary>
internal sealed class EtcdWorkload(SimulationRun run) : IWorkload
{
    private const string Keyspace = "etcd";
    /// <summary>
    /// The highest member id whose alarm is never disarmed. No delayed request can clear the alarms of these members,
    /// so the check can require them to stay raised.
    /// </summary>
    private const int LastingAlarms = 16;

    private static readonly TimeSpan CallTime = TimeSpan.FromSeconds(1), ExpiryTime = TimeSpan.FromSeconds(30);

    /// <summary>For each client's user, the stamp that identifies its newest acknowledged change.</summary>
    private readonly SortedDictionary<string, ulong> _stamps = new(StringComparer.Ordinal);
    private readonly SortedSet<ulong> _alarms = [];

    public string Name => "etcd";

    public async Task RunAsync(SimulatedClient client)
    {
        for (; !client.IsOver && !run.IsHalted; await client.ThinkAsync())
        {
            if (EtcdRange() is not { } range) continue;
            await (client.Random.Next(8) switch
            {
                < 3 => ChangeUserAsync(client, range),
                3 => SetAlarmAsync(client, range),
                4 => GrantAsync(client, range),
                _ => RewriteAsync(client, range),
            });
        }
    }

    public async Task ReadAllAsync(SimulatedClient client)
    {
        await ReadUsersAsync(client);
        var range = EtcdRange()!;
        if (_alarms.Except(run.NewestMap()!.Find(range.Keyspace)!.SpaceAlarms).ToList() is [var lost, ..])
            run.Findings.Report(Name, $"the alarm of member {lost} was raised, but the cluster map lacks it");
        for (var until = run.Cluster.Clock.Now + ExpiryTime; !run.IsHalted; await client.ThinkAsync())
        {
            var leases = await client.CallAsync(range.Group,
                node => node.Node.Leases.ListAsync(range.Group, default(LeaseId), 1, null, default, range.Keyspace));
            if (leases.Answer is []) return;
            if (run.Cluster.Clock.Now < until) continue;
            run.Findings.Report(Name, "a lease that nobody renews does not expire", SimulationVerdict.Stuck);
            return;
        }
    }

    public void Finish()
    {
    }

    private RangeDescriptor? EtcdRange() => run.NewestMap()?.Ranges.FirstOrDefault(range => range.IsEtcd);

    /// <summary>
    /// Changes a user as the Auth service does: it proposes the whole auth record, on condition that the record's
    /// revision has not changed since it was read.
    /// </summary>
    private async Task ChangeUserAsync(SimulatedClient client, RangeDescriptor range)
    {
        if (await ReadUsersAsync(client) is not { } users) return;
        var auth = users.EtcdAuthOf(Keyspace)?.Record.Clone()
            ?? new EtcdAuthRecord { Keyspace = Keyspace, KeyspaceId = range.Keyspace.Value };
        var name = $"user-{client.Number}";
        if (auth.Users.FirstOrDefault(each => each.Name == name) is not { } user)
            auth.Users.Add(user = new EtcdUserRecord { Name = name });
        (user.Stamp, auth.Enabled) = (user.Stamp + 1, client.Random.Chance(50));
        var change = new ChangeUsers
        {
            Revision = users.State.Revision, EtcdRevision = users.State.EtcdRevision, EtcdAuth = auth,
        };
        if (!await ProposeAsync(client, GroupId.Meta, new() { ChangeUsers = change })) return;
        _stamps[name] = user.Stamp;
        run.Count("changes of etcd users");
    }

    private async Task<UserTable?> ReadUsersAsync(SimulatedClient client)
    {
        var acknowledged = _stamps.ToList();
        var read = await client.CallAsync(null, async node => await node.Node.Users.ReadAsync(default));
        if (read is not { IsAnswered: true, Answer: not null }) return null;
        foreach (var (name, stamp) in acknowledged)
            if ((read.Answer.EtcdAuthOf(Keyspace)?.FindUser(name)?.Stamp ?? 0) is var found && found < stamp)
                run.Findings.Report(Name, $"{name} has stamp {found}, although stamp {stamp} was acknowledged");
        return read.Answer;
    }

    private async Task SetAlarmAsync(SimulatedClient client, RangeDescriptor range)
    {
        var member = 1 + (ulong)client.Random.Next(2 * LastingAlarms);
        var alarm = new SetSpaceAlarm
        {
            KeyspaceId = range.Keyspace.Value, MemberId = member,
            Raised = member <= LastingAlarms || client.Random.Chance(50),
        };
        var known = await client.CallAsync(null, async node =>
        {
            var called = node.Node; // The node can crash before the next step.
            await called.Keyspaces.SetAlarmAsync(alarm, node.Clock.Now + CallTime);
            return called.Map!.Find(range.Keyspace)!.SpaceAlarms.Contains(member);
        });
        if (!known.IsAnswered) return;
        run.Count("changes of etcd alarms");
        if (member > LastingAlarms) return;
        _alarms.Add(member);
        if (!known.Answer) run.Findings.Report(Name, $"a node raised the alarm of member {member}, but lacks it");
    }

    private async Task GrantAsync(SimulatedClient client, RangeDescriptor range)
    {
        var grant = new GrantLease { TimeToLiveUs = 2_000_000, KeyspaceId = range.Keyspace.Value };
        if (await ProposeAsync(client, range.Group, new() { GrantLease = grant })) run.Count("etcd leases");
    }

    private async Task RewriteAsync(SimulatedClient client, RangeDescriptor range)
    {
        var key = ByteString.CopyFromUtf8($"k{client.Random.Next(8)}");
        TransactionOperation[] operations =
        [
            new() { Delete = new() { Key = key, End = ByteString.Empty, ReturnPrevious = client.Random.Chance(50) } },
            new() { Put = new() { Key = key } }, new() { Get = new() { Key = key, End = ByteString.Empty } },
        ];
        var reply = await client.CallAsync(range.Group, async node =>
        {
            var batch = VirtualBatch.Of(range, node.Clock.Now + CallTime, null,
                new Command { Transaction = new() { Success = { operations } } });
            node.Node.Writes.Propose(batch);
            return (await batch.Done)[0];
        });
        // A cluster that was bootstrapped while an initial member was down has an older cluster version, and refuses
        // this transaction.
        if (reply is not { IsAnswered: true, Answer.Status: CommandStatus.Ok }) return;
        run.Count("keys deleted and put at one revision");
        if (TransactionResponse.Parser.ParseFrom(reply.Answer.Response).Results[2].Get is not { Kvs: [{ Version: 1 }] })
            run.Findings.Report(Name, $"revision {reply.Answer.Revision} has not replaced the keys that it deleted");
    }

    private static async Task<bool> ProposeAsync(SimulatedClient client, GroupId group, GroupCommand command) =>
        (await client.CallAsync(null, node =>
        {
            var done = new TaskCompletionSource<bool>();
            node.Node.Writes.Propose(group, command, node.Clock.Now + CallTime, CallRetry.WhenRefused,
                (_, result, error) =>
            {
                if (error is null) done.SetResult(result.Status == CommandStatus.Ok);
                else done.SetException(new NodeException(error));
            });
            return done.Task;
        })).Answer;
}
