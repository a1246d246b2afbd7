using KvStore.Backup;
using KvStore.Backup.Following;
using KvStore.Backup.Standby;
using KvStore.Client;
using KvStore.Client.Standby;
using KvStore.Metamorphic.Stack;
using KvStore.Node;
using KvStore.Node.Calls;
using KvStore.Raft;
using KvStore.Simulation.World;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Protos.Commands;
using static KvStore.Cli.Tests.SimulatedBackups.BackupScene;

namespace KvStore.Cli.Tests.SimulatedBackups;

/// <summary>
/// A test fixture that adds a standby cluster to a <see cref="BackupScene"/>. The standby's virtual time advances only
/// during calls to the standby.
/// </summary>
internal sealed class StandbyScene : IDisposable
{
    public static readonly TimeSpan Wait = TimeSpan.FromSeconds(20);

    public StandbyScene(ulong seed = 1, bool leaseReads = false)
    {
        Source = new BackupScene(seed);
        Cluster = new(new(seed + 1, nodes: 1,
            options => options with { Token = "standby", LeaseReads = leaseReads }, Source.World), Life);
        Standby = new SteppedSite(Cluster, Source.Notices).Site;
        Primary = new SteppedSite(new(Source.Cluster.Connection, Life), Source.Notices).Site;
        Follower = NewFollower();
    }

    public BackupScene Source { get; }

    /// <summary>Injects failures into the follower and the other standby commands, but not into the backup.</summary>
    public KvctlLife Life { get; } = new();

    public VirtualCluster World => Cluster.World;
    public SteppedCluster Cluster { get; }
    public Site Standby { get; }
    public Site Primary { get; }
    public StandbyFollower Follower { get; set; }
    public FollowedBackup Backup => new(Source.Storage, Source.UserKey);
    public KvClusterRole Role => Done(Standby.Calls.GetRoleAsync());
    public Switchover Switchover => new(Standby, Source, Source.Notices, SaveAsync);

    public StandbyFollower NewFollower(KvStandbyOptions? options = null) =>
        new(Standby, Backup, options ?? new(), Source, Source.Notices);

    /// <summary>
    /// Runs the backup for the given number of seconds, and then runs the follower until the standby has caught up.
    /// </summary>
    public void Follow(int seconds)
    {
        Source.Save(seconds);
        for (var hasAdvanced = true; hasAdvanced;) hasAdvanced = Done(Follower.StepAsync(default));
    }

    /// <summary>Promotes the standby, and returns its recovery point in Unix seconds.</summary>
    public long Promote(FollowedBackup? backup, KvPromotionOptions? options = null) =>
        Done(new Promotion(Standby, backup, Source, Source.Notices, SaveAsync).RunAsync(options ?? new(), default))
            .ToUnixTimeSeconds();

    public KvStandbyComparison Verify() => Done(new StandbyVerifier(Standby, Backup, Source, Source.Notices, _ =>
    {
        Follow(1);
        return Task.CompletedTask;
    }).RunAsync(Primary, Wait, default));

    /// <summary>
    /// Runs an action, and simulates a kill of kvctl after the given number of steps. Returns false if the action
    /// finished before the kill.
    /// </summary>
    public bool Kills(int steps, Action action)
    {
        Life.FailAfter(steps, new IOException("killed"));
        var failure = Record.Exception(action);
        var hasFailed = Life.HasFailed;
        Life.Revive();
        Assert.True(hasFailed || failure is null, failure?.ToString());
        return hasFailed;
    }

    /// <summary>
    /// Asserts that the standby has the writes from before the given Unix second, and no later writes.
    /// </summary>
    public void Check(long second) => Source.Writes.Check(second, Cluster.Entries("default"));

    public KvEntry? Find(string key) =>
        Cluster.Entries("default").Where(entry => entry.KeyText == key).Cast<KvEntry?>().SingleOrDefault();

    /// <summary>Counts the ranges of the default keyspace that accept a write.</summary>
    public static int CountOpenRanges(VirtualCluster world) => "ahou".Count(letter =>
    {
        var range = world.RangeOf($"{letter}/probe");
        var done = world.Propose(world.LeaderOf(range.Group)!, range, VirtualBatch.Put($"{letter}/probe", ""));
        world.RunUntil(() => done.IsCompleted, Wait);
        return Done(done)[0].Status == CommandStatus.Ok;
    });

    /// <summary>Proposes a command to the standby, and returns the reason for its refusal.</summary>
    public NodeErrorReason ReasonOf(GroupCommand command) => ReasonOf(World, World.RangeOf("a").Group, command);

    public static NodeErrorReason ReasonOf(VirtualCluster world, GroupId group, GroupCommand command) =>
        NodeError.OfRefusal(NodeErrorCode.FailedPrecondition, ResultOf(world, group, command), "").Reason;

    public static CommandResult ResultOf(VirtualCluster world, GroupId group, GroupCommand command)
    {
        CommandResult? answer = null;
        world.Nodes[0].Node.Writes.Propose(group, command, world.SoonEnough, CallRetry.UntilAnswered,
            (_, result, _) => answer = result);
        world.RunUntil(() => answer is not null, Wait);
        return answer.GetValueOrDefault();
    }

    public void Dispose()
    {
        World.Dispose();
        Source.Dispose();
    }

    private Task SaveAsync(CancellationToken cancellationToken)
    {
        Source.Save(1);
        return Task.CompletedTask;
    }
}
