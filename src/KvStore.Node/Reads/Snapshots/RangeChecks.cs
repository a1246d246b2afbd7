using Google.Protobuf;
using KvStore.Node.Keyspaces;
using KvStore.Node.Peer;
using KvStore.Node.Transactions;
using KvStore.Raft;
using KvStore.StateMachine;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Ranges;
using KvStore.Storage.Engine;

namespace KvStore.Node.Reads.Snapshots;

/// <summary>Serves one round of a snapshot for one range, or describes a group's ranges, on its leader.</summary>
internal sealed class RangeChecks(KvNode node, ReadPath reads)
{
    /// <param name="check">The range and its intervals.</param>
    /// <param name="completed">Called once, on any thread, with the revision and the flag, or with an error.</param>
    public void Serve(RangeCheck check, Action<CommandResult, NodeError?> completed) =>
        _ = ServeAsync(check, completed);

    private async Task ServeAsync(RangeCheck check, Action<CommandResult, NodeError?> completed)
    {
        CommandResult result;
        try
        {
            result = check.HasStatisticsOfGroup ? node.RangeReports.Answer(new GroupId(check.StatisticsOfGroup))
                : KeyspaceChecks.Handles(check) ? await KeyspaceChecks.AnswerAsync(check, new(node), reads)
                : await (check.HasRangesOfGroup ? ListAsync(new GroupId(check.RangesOfGroup)) : CheckAsync(check));
        }
        catch (Exception e)
        {
            completed(default, (e as NodeException)?.Error ?? new NodeError(NodeErrorCode.Internal, e.Message));
            return;
        }
        completed(result, null);
    }

    private ValueTask<CommandResult> CheckAsync(RangeCheck check)
    {
        var keys = check.Intervals.Select(interval => new KeySpan(interval.Start.Memory, interval.End.Memory));
        return node.Reads.ReadRangeAsync(new RangeRoute(new RangeId(check.Route.RangeId), check.Route.Epoch),
            ReadConsistency.Linearizable, TimeSpan.Zero, check,
            static (owned, check) => ValueTask.FromResult(Evaluate(owned, check)),
            new AwaitedKeys(keys, node.LeaderTimeout), CancellationToken.None);
    }

    private ValueTask<CommandResult> ListAsync(GroupId group) =>
        reads.InspectAsync(group, ReadConsistency.Linearizable, static (machine, _) =>
        {
            var owned = new RangeList
            {
                Ranges = { machine.Owned.All.Select(range => range.Descriptor.ToRecord()) },
                LastEndedHandOff = machine.HandOffs.LastEnded,
            };
            return new CommandResult(CommandStatus.Ok, default) { Response = owned.ToByteArray() };
        }, CancellationToken.None);

    private static CommandResult Evaluate(OwnedRange owned, RangeCheck check)
    {
        var (since, revision) = (new Revision(check.Since), owned.Store.Revision);
        var isUnchanged = check.HasSince && check.Intervals
            .Select(interval => new KeyBounds(interval.Start.Memory, interval.End.Memory))
            .All(keys => owned.Store.IsUnchanged(keys.Start, keys.End, owned.StoredRevision(keys, since), revision));
        return new CommandResult(CommandStatus.Ok, revision) { Succeeded = isUnchanged };
    }
}
