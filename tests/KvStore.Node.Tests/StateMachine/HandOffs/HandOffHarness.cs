using System.Text;
using KvStore.Raft;
using KvStore.StateMachine;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.HandOffs;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Ranges;
using KvStore.StateMachine.Sessions;
using KvStore.Storage.Engine;
using static KvStore.Node.Tests.StateMachine.GroupHarness;
using KeyValue = KvStore.Storage.Engine.KeyValue;

namespace KvStore.Node.Tests.StateMachine.HandOffs;

/// <summary>
/// The state machines of the meta group and three data groups. Group 1 starts with the whole default keyspace, and the
/// test drives the hand-offs.
/// </summary>
internal sealed class HandOffHarness : IDisposable
{
    public const ulong Second = 1_000_000;

    private readonly GroupHarness[] _groups = [new(0), new(1), new(2), new(3)];

    public HandOffHarness(uint version = 3)
    {
        var first = InitialClusterMap.Build(new BootstrapSettings("token",
            [new InitialNode(new NodeId(1), "a:1", "a:2")], 3, 1));
        var whole = new RangeRecord { RangeId = 1, Epoch = 1, GroupId = 1, KeyspaceId = KeyspaceId.Default.Value };
        var others = first.Ranges.Where(range => range.KeyspaceId != whole.KeyspaceId).ToList();
        first.Ranges.Clear();
        first.Ranges.AddRange([whole, .. others]);
        first.ClusterVersion = version;
        foreach (var group in _groups) group.Version = version;
        Assert.True(Apply(0, new GroupCommand { InitializeCluster = first }).Flag);
        Assert.True(Apply(1, new GroupCommand { CreateRange = new() { Range = whole } }).Flag);
    }

    public ClusterMap Map => _groups[0].Machine.Map!;

    public IReadOnlyList<GroupHarness> Groups => _groups;

    public IEnumerable<RangeDescriptor> Ranges => Map.Ranges.Where(range => range.Keyspace == KeyspaceId.Default);

    /// <summary>All commands that hand-offs have applied, so that a test can replay them later.</summary>
    public List<(ulong Group, GroupCommand Command)> Steps { get; } = [];

    public int ChunkBytes { get; set; } = HandOffSteps.ChunkBytes;

    public GroupHarness this[ulong group] => _groups[group];

    public static Route RouteOf(RangeDescriptor range) => new() { RangeId = range.Id.Value, Epoch = range.Epoch };

    public static string Text(ReadOnlySpan<byte> bytes) => Encoding.UTF8.GetString(bytes);

    public RangeDescriptor RangeOf(string key) => Map.Resolve(KeyspaceId.Default, Bytes(key).Span)!;

    public OwnedRange OwnerOf(string key) => this[RangeOf(key).Group.Value].Machine.Owned.Find(RangeOf(key).Id)!;

    public KeyValue? Get(string key) => OwnerOf(key).Store.TryGet(Bytes(key).Span, null, out var found) ? found : null;

    public CommandResult Apply(ulong group, GroupCommand command) => this[group].Apply(command).Single();

    public CommandResult Change(ChangeClusterMap change) => Apply(0, new GroupCommand { ChangeClusterMap = change });

    public CommandResult Write(string key, Command command, SessionId session = default, ulong sequence = 0)
    {
        command.Sequence = sequence;
        var batch = Batch(session, lowestAwaited: 1, command);
        batch.Route = RouteOf(RangeOf(key));
        return this[RangeOf(key).Group.Value].Apply(batch).Single();
    }

    public CommandResult Compact(RangeDescriptor range, Revision revision) => Apply(range.Group.Value, new()
    {
        CompactRange = new() { RangeId = range.Id.Value, Epoch = range.Epoch, Revision = revision.Value },
    });

    /// <summary>
    /// Begins to move the range that contains the key to the target group. If <paramref name="part"/> selects the upper
    /// or lower part, the range is split at the key and only that part moves.
    /// </summary>
    public HandOff Begin(string key, ulong target, HandOffPart part = HandOffPart.Whole) => Begun(new()
    {
        BeginHandOff = new()
        {
            Route = RouteOf(RangeOf(key)), TargetGroup = target, Part = part,
            SplitKey = Bytes(part == HandOffPart.Whole ? "" : key),
        },
    });

    public HandOff BeginMerge(RangeDescriptor first, RangeDescriptor second, bool dropsHistory) => Begun(new()
    {
        BeginMerge = new() { First = RouteOf(first), Second = RouteOf(second), DropsHistory = dropsHistory },
    });

    public HandOff Move(string key, ulong target, HandOffPart part = HandOffPart.Whole) =>
        Run(Begin(key, target, part));

    /// <summary>Drives a hand-off to its end, and returns its outcome.</summary>
    public HandOff Run(HandOff handOff)
    {
        RunUntil(handOff, _ => false);
        return Map.FindHandOff(handOff.Id)!;
    }

    public void RunUntil(HandOff handOff, Func<CommandResult, bool> isFarEnough) =>
        _ = Drive(handOff.Id).Any(isFarEnough);

    /// <summary>
    /// Runs a hand-off one step per enumerated result. Like a new leader, it can resume the hand-off at any point.
    /// </summary>
    public IEnumerable<CommandResult> Drive(ulong id)
    {
        if (Map.FindHandOff(id) is { Phase: HandOffPhase.Copying } copying)
        {
            foreach (var result in Copy(copying))
            {
                yield return result;
                if (result.Status is CommandStatus.Ok or CommandStatus.KeyLocked) continue;
                Assert.Equal(CommandStatus.FailedPrecondition, result.Status);
                yield return Step(GroupId.Meta, HandOffSteps.Abort(copying, result.DescribeRefusal()));
                break;
            }
        }
        var decided = Map.FindHandOff(id)!;
        foreach (var group in new[] { decided.TargetGroup, decided.SourceGroup })
        {
            var finished = Step(group, HandOffSteps.Finish(decided));
            Assert.Equal(CommandStatus.Ok, finished.Status);
            yield return finished;
        }
        yield return Step(GroupId.Meta, HandOffSteps.End(decided));
    }

    public void Dispose()
    {
        foreach (var group in _groups) group.Dispose();
    }

    private HandOff Begun(ChangeClusterMap change)
    {
        var result = Change(change);
        Assert.True(result.Flag, result.DescribeRefusal());
        return Map.FindHandOff((ulong)result.Number)!;
    }

    private IEnumerable<CommandResult> Copy(HandOff handOff)
    {
        var source = this[handOff.SourceGroup.Value];
        CommandResult result;
        yield return Step(handOff.SourceGroup, HandOffSteps.Start(handOff));
        foreach (var staged in handOff.IsMerge ? [] : CatchUp(handOff)) yield return staged;
        do yield return result = Step(handOff.SourceGroup, HandOffSteps.Close(handOff));
        while (result.Status == CommandStatus.KeyLocked);
        foreach (var staged in handOff.IsMerge ? [] : CatchUp(handOff)) yield return staged;
        for (var progress = new HandOffProgress(); !handOff.IsMerge && !progress.Sealed;)
        {
            var seal = HandOffSteps.Seal(source.Machine.HandOffs.Outgoing!, progress.StateBytes, source.Time);
            yield return result = Step(handOff.TargetGroup, seal);
            progress = HandOffSteps.ProgressOf(result);
        }
        yield return Step(GroupId.Meta, HandOffSteps.Commit(handOff));
    }

    private IEnumerable<CommandResult> CatchUp(HandOff handOff)
    {
        var source = this[handOff.SourceGroup.Value];
        using var reader = new ChunkReader(source.Machine.HandOffs.Outgoing!);
        CommandResult result;
        yield return result = Step(handOff.TargetGroup, HandOffSteps.Stage(handOff));
        while (HandOffSteps.ProgressOf(result).Position is var position && !reader.IsCaughtUp(position))
        {
            var chunk = reader.Read(position, source.Time, ChunkBytes);
            yield return result = Step(handOff.TargetGroup, HandOffSteps.Stage(handOff, chunk));
        }
        while (HandOffSteps.ProgressOf(result) is { UnsettledLeases: > 0, Announced: var asked })
        {
            var unusable = new UnusableLeases();
            foreach (var (owner, command) in HandOffSteps.RegisterLeases(handOff, asked))
                unusable.MergeFrom(UnusableLeases.Parser.ParseFrom(Step(owner, command).Response));
            yield return result = Step(handOff.TargetGroup, HandOffSteps.AdmitLeases(handOff, asked, unusable));
        }
    }

    private CommandResult Step(GroupId group, GroupCommand command)
    {
        Steps.Add((group.Value, command));
        return Apply(group.Value, command);
    }
}
