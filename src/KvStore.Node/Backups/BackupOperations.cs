using KvStore.Node.Calls;
using KvStore.Node.HandOffs;
using KvStore.Node.Keyspaces;
using KvStore.Node.Reads;
using KvStore.Node.Replicas;
using KvStore.Node.Transactions;
using KvStore.Node.Writes;
using KvStore.Raft;
using KvStore.StateMachine;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.History;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Ranges;
using KvStore.Storage.Engine;

namespace KvStore.Node.Backups;

/// <summary>A node's operations for backup and restore. They report errors as <see cref="NodeException"/>.</summary>
internal sealed class BackupOperations(ReplicaRegistry replicas, ReadPath reads, WritePath writes,
    HandOffOperations handOffs, ConfirmedMap.Reader maps)
{
    private const int NameLengthMax = 64;

    /// <summary>
    /// The time that is reserved, before the caller's deadline, for a second attempt to release a retention hold. The
    /// second attempt follows a wait for running range splits, moves and merges, and this reserve limits that wait.
    /// </summary>
    private static readonly TimeSpan SecondReleaseTime = TimeSpan.FromSeconds(1.5);

    private static readonly NodeError RangeMoving =
        new(NodeErrorCode.Unavailable, "a range is being split, moved or merged; try again");

    private ClusterMap? Map => replicas.View.Map;

    /// <summary>
    /// Creates or advances a retention hold. The command goes through the group's log, so that a deposed leader cannot
    /// answer.
    /// </summary>
    public async Task<BackupHistoryPosition> HoldAsync(GroupId group, HoldHistory hold, MonotonicTime deadline)
    {
        RequireName(hold.Name);
        var result = await ProposeAsync(group, new GroupCommand { HoldHistory = hold }, deadline);
        return result.Status switch
        {
            CommandStatus.Ok => new BackupHistoryPosition(result.Revision, RetentionHoldCommands.CoveredSecond(result))
            {
                LatestSecond = result.HeldSecond,
            },
            CommandStatus.FailedPrecondition => throw Refusal(result.HoldRefusal, hold.Name),
            CommandStatus.EpochNotMatch when Map is { } map
                && map.Find(new RangeId(hold.Route.RangeId)) is { } range
                && map.Find(range.Keyspace) is { Drop: not null } dropped =>
                throw new NodeException(NodeErrorCode.NotFound, $"the keyspace '{dropped.Name}' has been dropped"),
            CommandStatus.EpochNotMatch => throw new NodeException(NodeErrorCode.Unavailable,
                "the range is moving, or has not been created in its group yet; try again"),
            _ => throw new NodeException(NodeErrorCode.FutureRevision,
                $"saved_revision is greater than the current revision of the range, {result.Revision}"),
        };
    }

    /// <summary>Releases a backup's retention holds in the groups of some keyspaces, or by default of all.</summary>
    /// <returns>Whether a retention hold with that name existed.</returns>
    public async Task<bool> ReleaseAsync(string name, MonotonicTime deadline,
        IReadOnlyCollection<string>? keyspaces = null)
    {
        RequireName(name);
        var command = new GroupCommand { ReleaseHistory = new ReleaseHistory { Name = name } };
        var map = Map ?? throw new NodeException(NodeErrorCode.Unavailable, "this node has no cluster map yet");
        var results = await ProposeToAllAsync(Holders(map), command, deadline);
        var isRefused = results.Exists(IsRefused);
        // Repeat the release if a range is moving or has moved. A range that was closed for its move before the release
        // reached it carries the retention hold to its new group.
        if (Map is { } now && (HandOffs(now).Any() || HasRangeMoved(map)))
        {
            var until = deadline + SecondReleaseTime.Negate();
            foreach (var handOff in HandOffs(now)) await handOffs.WaitAsync(handOff.Id, until);
            // Keep a refusal from the first attempt only if one of those range moves is still running. The moving range
            // could then still carry the retention hold to a group that has already applied the release.
            isRefused &= HandOffs(now).Any(handOff => Map?.HandOffs.Any(other => other.Id == handOff.Id) == true);
            var repeated = await ProposeToAllAsync(Holders(now), command, deadline).AfterEffect();
            isRefused |= repeated.Exists(IsRefused);
            results.AddRange(repeated);
        }
        var hasChanged = results.Exists(result => result.HasChanged);
        return isRefused ? throw new NodeException(RangeMoving with { OutcomeUnknown = hasChanged }) : hasChanged;

        bool IsSelected(ClusterMap known, RangeDescriptor range) =>
            keyspaces is not { Count: > 0 } || keyspaces.Contains(known.Find(range.Keyspace)?.Name);

        IEnumerable<HandOff> HandOffs(ClusterMap known) => known.HandOffs.Where(each => IsSelected(known, each.Source));

        IEnumerable<GroupId> Holders(ClusterMap known) => known.Ranges.Where(range => IsSelected(known, range))
            .Concat(HandOffs(known).SelectMany(each => each.Sources.Append(each.Moved)))
            .Select(range => range.Group).Distinct();

        static bool IsRefused(CommandResult result) => result.Status == CommandStatus.EpochNotMatch;
    }

    /// <inheritdoc cref="ChangePage.ReadAsync"/>
    public ValueTask<ChangePage> ReadChangesAsync(RangeRoute route, Revision after, ulong skip, Revision through,
        CancellationToken cancellationToken, int bytesMax = ChangePage.BytesByDefault, IReadPacer? pacer = null) =>
        reads.ReadHistoryAsync(route, ReadConsistency.FollowerQuorum,
            (after, skip, through, bytesMax, pacer), static (owned, asked) =>
                ChangePage.ReadAsync(owned, asked.after, asked.skip, asked.through, asked.bytesMax, asked.pacer),
            AwaitedKeys.None, cancellationToken);

    public async Task StartAboveAsync(ulong number, ulong leaseNumber, MonotonicTime deadline, ulong followerFence = 0,
        EtcdFloor? etcd = null)
    {
        RequireAtMost("number", number, CounterLimits.StartAboveMax);
        RequireAtMost("lease_number", leaseNumber, CounterLimits.LeaseNumberMax);

        // A group that the map lacks would keep its low counters.
        var map = (await maps.ReadAsync(deadline)).Map;
        var command = new GroupCommand
        {
            StartAbove = new()
            {
                Number = number, LeaseNumber = leaseNumber, FollowerFence = followerFence, Etcd = etcd,
            },
        };
        var results = await ProposeToAllAsync(map.Groups.Select(group => group.Id), command, deadline);
        if (results.Find(result => result.Status == CommandStatus.FailedPrecondition) is { Response: not null } refused)
            throw Failure(NodeError.OfRefusal(NodeErrorCode.FailedPrecondition, refused, refused.DescribeRefusal()));

        // Make the caller retry if a range is moving or has moved. The range may have missed the command by moving from
        // a group that had not applied it yet to a group that already had. Only a confirmed map shows every such move.
        await maps.ReadAsync(deadline).AfterEffect();
        if (results.Any(result => result.Status == CommandStatus.ResourceExhausted) || HasRangeMoved(map))
            throw Failure(RangeMoving);
        if (results.Any(result => result.Status != CommandStatus.Ok))
            throw Failure(
                new(NodeErrorCode.InvalidArgument, "number or lease_number is too large: the counters would overflow"));

        NodeException Failure(NodeError error) => new(error with { OutcomeUnknown = results.Exists(MayBeApplied) });

        static bool MayBeApplied(CommandResult result) =>
            result.Status == CommandStatus.Ok || result.HasUnansweredAttempt;
    }

    /// <summary>Records the completion of a full backup in the cluster map, for monitoring.</summary>
    public Task RecordAsync(DateTimeOffset completed, MonotonicTime deadline)
    {
        var change = new ChangeClusterMap { RecordBackup = (ulong)completed.ToUnixTimeSeconds() };
        return ProposeAsync(GroupId.Meta, new GroupCommand { ChangeClusterMap = change }, deadline);
    }

    private bool HasRangeMoved(ClusterMap before) =>
        Map is { } now && before.Ranges.Any(range => now.Find(range.Id)?.Epoch != range.Epoch);

    /// <summary>Proposes to all groups at once, so that an unavailable group does not hold back the others.</summary>
    private Task<List<CommandResult>> ProposeToAllAsync(IEnumerable<GroupId> groups, GroupCommand command,
        MonotonicTime deadline) => CallSteps.AllAsync(groups.Select(group => ProposeAsync(group, command, deadline)));

    private Task<CommandResult> ProposeAsync(GroupId group, GroupCommand command, MonotonicTime deadline)
    {
        var done = new TaskCompletionSource<CommandResult>(TaskCreationOptions.RunContinuationsAsynchronously);
        writes.Propose(group, command, deadline, CallRetry.UntilAnswered, (_, result, error) =>
        {
            if (error is null) done.SetResult(result);
            else done.SetException(new NodeException(error));
        });
        return done.Task;
    }

    private static void RequireAtMost(string field, ulong value, ulong limit)
    {
        if (value > limit) throw NodeException.Invalid(CounterLimits.Exceeded(field, value, limit));
    }

    private static void RequireName(string name)
    {
        if (name.Length is 0 or > NameLengthMax || !name.All(c => char.IsAsciiLetterOrDigit(c) || c is '-' or '_'))
            throw NodeException.Invalid(
                $"name must consist of 1 to {NameLengthMax} letters, digits, hyphens or underscores");
    }

    private static NodeException Refusal(HoldRefusal why, string name) => why switch
    {
        HoldRefusal.Unknown => new NodeException(NodeErrorCode.NotFound,
            $"backup '{name}' was stopped, or now writes to another location"),
        HoldRefusal.Lost => new NodeException(NodeErrorCode.Compacted,
            $"history that backup '{name}' had not saved yet has been compacted"),
        HoldRefusal.Replaced =>
            new NodeException(NodeErrorCode.FailedPrecondition,
                $"a backup that was started later has taken the name '{name}'"),
        _ => new NodeException(NodeErrorCode.FailedPrecondition,
            $"the limit of {RetainedHistory.HoldsMax} continuous backups has been reached: "
            + "stop one with kvctl backup stop"),
    };
}
