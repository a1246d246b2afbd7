using KvStore.Node.Peer;
using KvStore.Raft;
using KvStore.StateMachine.HandOffs;
using KvStore.StateMachine.Placement;

namespace KvStore.Node.HandOffs;

/// <summary>
/// Prevents a range move from leaving the data on fewer replicas than before. Copying to a quorum of the target group
/// is not enough. The source group deletes keys that all its replicas may have stored for years, and a later recovery
/// from quorum loss may keep any single replica of the target.
/// </summary>
internal sealed class RedundancyGuard(OutgoingHandOff source, HandOffStepSender steps, HandOffServices services)
{
    private static readonly TimeSpan FirstPause = TimeSpan.FromMilliseconds(1);

    /// <summary>Waits until enough voters of the target have stored its log up to the index.</summary>
    /// <exception cref="StepFailedException">Too many voters are unresponsive, missing or slow.</exception>
    public async Task AwaitCopiesAsync(LogIndex index, TimeSpan timeLimit)
    {
        var (target, until) = (source.HandOff.TargetGroup, services.Worker.Now + timeLimit);
        for (var pause = FirstPause; CopiesNeeded() is > 1 and var needed; pause += FirstPause)
        {
            if (await steps.CountCopiesAsync(target, index, until) is not { } count || count.Copies >= needed) return;
            if (count.Copies + count.LaggingNodes.Count < needed || services.Worker.Now >= until)
                throw new StepFailedException(StepFailure.Refused,
                    $"the keys would have {count.Copies} copies instead of {needed}, because {Cause(count, target)}; "
                    + "repeat this when all replicas of that group are healthy");
            await services.Worker.DelayAsync(pause);
        }
    }

    /// <summary>
    /// Returns the number of the target's voters that must store the copy. The requirement is waived if the hand-off is
    /// already committed. Its range is then being copied again after a recovery, and that must not be blocked.
    /// </summary>
    private int CopiesNeeded()
    {
        if (source.HandOff.Phase == HandOffPhase.Committed || source.Store.Keys == 0) return 0;
        var map = services.View().Map!;
        var voters = map.Find(source.HandOff.SourceGroup)!.Replicas
            .Count(replica => replica.Kind == ReplicaKind.Voter && !map.IsLost(replica));
        // Require no more copies than the keyspace's placement policy asks for. The source may have more voters, for
        // example while one of its replicas is moving.
        var wanted = map.VotersOf(map.Find(source.HandOff.Source.Keyspace)?.Placement ?? PlacementPolicy.None);
        return wanted == 0 ? voters : Math.Min(voters, wanted);
    }

    private static string Cause(CopyCount count, GroupId target) =>
        count.UnresponsiveNodes is [var silent, ..] ? $"the replica of group {target} on node {silent} does not respond"
        : count.LaggingNodes is [var slow, ..] ? $"the replica of group {target} on node {slow} is behind"
        : $"group {target} has too few replicas";
}
