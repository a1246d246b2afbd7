using KvStore.Node.Tests.StateMachine.Transactions;
using KvStore.Shared.Versions;
using KvStore.StateMachine;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.HandOffs;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Protos.Commands;
using KvStore.Storage.Engine;
using static KvStore.Node.Tests.StateMachine.GroupHarness;
using static KvStore.Node.Tests.StateMachine.HandOffs.HandOffHarness;

namespace KvStore.Node.Tests.StateMachine.HandOffs;

/// <summary>
/// Tests the range properties that a split, move or merge preserves at cluster version 4. At version 3, these
/// operations must still discard the properties.
/// </summary>
public sealed class RangePropertiesTests : IDisposable
{
    private readonly HandOffHarness _cluster = new(ClusterFeature.CompleteHandOffs.Version);

    public void Dispose() => _cluster.Dispose();

    [Theory]
    [InlineData(HandOffPart.Whole)]
    [InlineData(HandOffPart.Upper)]
    [InlineData(HandOffPart.Lower)]
    public void ARequestedCompactionMovesWithItsRange(HandOffPart part)
    {
        Write("a", times: 3);
        RequestCompaction("a", 3);
        _cluster.Move("m", 2, part);
        RestartAll();
        foreach (var key in new[] { "a", "z" })
        {
            Assert.Equal(CommandStatus.Compacted, ReadAt(key, 2));
            Assert.Equal(CommandStatus.Ok, ReadAt(key, 3));
        }
    }

    [Fact]
    public void AMergedRangeReportsTheGreaterRequestedCompaction()
    {
        SplitInOneGroup("m");
        Write("z", times: 3);
        RequestCompaction("z", 2);
        Merge("a", "z", dropsHistory: true);
        Assert.Equal(new Revision(2), _cluster.OwnerOf("a").RequestedCompaction);
    }

    [Fact]
    public void TheQuotaAppliesAsSoonAsTheRangeOpens()
    {
        SetQuota();
        _cluster.Move("a", 2);
        Assert.Equal(CommandStatus.QuotaExceeded, _cluster.Write("a", Put("a", "more than the quota")).Status);
    }

    [Fact]
    public void VersionThreeAppliesHandOffsAsTheEarlierReleaseDoes()
    {
        foreach (var group in _cluster.Groups) group.Version = ClusterFeature.MovingRanges.Version;
        Write("a", times: 2);
        RequestCompaction("a", 2);
        SetQuota();
        _cluster.Move("m", 2, HandOffPart.Upper);
        Assert.Equal(Revision.Zero, _cluster.OwnerOf("z").RequestedCompaction);
        Assert.Empty(_cluster[2].Machine.Keyspaces.Quotas);
        _cluster.Move("m", 1);
        Write("z", times: 1);
        Assert.Equal(HandOffPhase.Aborted, Merge("a", "z", dropsHistory: false).Phase);
        Assert.Equal(new Revision(3), _cluster.OwnerOf("a").Store.Revision);
        Merge("a", "z", dropsHistory: true);
        var merged = _cluster[1].Machine.CaptureState().Ranges.Single();
        Assert.Equal(0UL, merged.RequestedCompaction);
        Assert.Null(merged.Skipped);
    }

    [Theory]
    [InlineData("still have history")]
    [InlineData("has not saved")]
    [InlineData("is reading")]
    public void ARefusedMergeChangesNothing(string reason)
    {
        if (reason == "has not saved") Hold("a", saved: 0);
        SplitInOneGroup("m");
        Write("z", times: 5);
        var snapshot = new HoldSnapshot { Route = RouteOf(_cluster.RangeOf("a")), TimeToLiveUs = Second, HoldsMax = 1 };
        if (reason == "is reading") _cluster.Apply(1, new() { HoldSnapshot = snapshot });
        var before = _cluster[1].Machine.CaptureState().Ranges;
        Assert.Contains(reason, Merge("a", "z", dropsHistory: false).AbortReason, StringComparison.Ordinal);
        Assert.Equal(before, _cluster[1].Machine.CaptureState().Ranges);
    }

    [Fact]
    public void RangesWithoutHistoryMergeAtOnceAndStayReadableAtTheirLastRevisions()
    {
        SplitInOneGroup("m");
        SplitInOneGroup("t");
        foreach (var (key, times) in new[] { ("a", 2), ("n", 4), ("z", 7) })
        {
            Write(key, times);
            _cluster.Compact(_cluster.RangeOf(key), new Revision((ulong)times));
        }
        Assert.Equal(HandOffPhase.Committed, Merge("a", "n", dropsHistory: false).Phase);
        Assert.Equal(HandOffPhase.Committed, Merge("n", "z", dropsHistory: false).Phase);
        _cluster.Move("a", 2);
        _cluster.Move("g", 3, HandOffPart.Upper);
        RestartAll();

        foreach (var (key, last) in new[] { ("a", 2UL), ("n", 4UL), ("z", 7UL) })
        {
            Assert.Equal((CommandStatus.Compacted, false), (ReadAt(key, last - 1), IsUnchanged(key, last - 1)));
            Assert.Equal((CommandStatus.Ok, true), (ReadAt(key, last), IsUnchanged(key, last)));
        }
        var both = new KeyBounds(Bytes("n").Memory, default);
        Assert.Equal(new Revision(4), _cluster.OwnerOf("n").StoredRevision(both, new Revision(4)));
        Write("a", times: 1);
        Assert.False(IsUnchanged("a", 2));
        _cluster.Compact(_cluster.RangeOf("a"), new Revision(8));
        Assert.Equal(CommandStatus.Compacted, ReadAt("a", 2));
        Assert.Null(_cluster[2].Machine.CaptureState().Ranges.Single().Skipped);
    }

    [Fact]
    public void AMergeWaitsUntilABackupHasReachedItsRevisionInBothRanges()
    {
        Hold("a", saved: 0);
        SplitInOneGroup("m");
        Write("z", times: 3);
        Hold("z", saved: 3);
        _cluster.Compact(_cluster.RangeOf("z"), new Revision(3));
        var merge = _cluster.BeginMerge(_cluster.RangeOf("a"), _cluster.RangeOf("z"), dropsHistory: false);
        _cluster.Apply(1, HandOffSteps.Start(merge));
        for (var i = 0; i < 2; i++)
            Assert.Equal(CommandStatus.ResourceExhausted, _cluster.Apply(1, HandOffSteps.Close(merge)).Status);
        Hold("a", saved: 3);
        Assert.Equal(HandOffPhase.Committed, _cluster.Run(merge).Phase);
        Assert.Equal(new Revision(3), _cluster.OwnerOf("a").Held.Floor);
    }

    private void Write(string key, int times)
    {
        for (var i = 0; i < times; i++) Assert.Equal(CommandStatus.Ok, _cluster.Write(key, Put(key, "1")).Status);
    }

    private void SplitInOneGroup(string key)
    {
        _cluster.Move(key, 2, HandOffPart.Upper);
        _cluster.Move(key, 1);
    }

    private HandOff Merge(string key, string other, bool dropsHistory) =>
        _cluster.Run(_cluster.BeginMerge(_cluster.RangeOf(key), _cluster.RangeOf(other), dropsHistory));

    private void RequestCompaction(string key, ulong revision)
    {
        var range = _cluster.RangeOf(key);
        var command =
            new CompactRange { RangeId = range.Id.Value, Epoch = range.Epoch, Revision = revision, Requested = true };
        Assert.Equal(CommandStatus.Ok, _cluster.Apply(1, new() { CompactRange = command }).Status);
    }

    private void SetQuota() => _cluster.Apply(1, new()
    {
        SetKeyspaceQuota = new() { KeyspaceId = KeyspaceId.Default.Value, Version = 1, Bytes = 8 },
    });

    private void Hold(string key, ulong saved) => Assert.Equal(CommandStatus.Ok, _cluster.Apply(1, new()
    {
        HoldHistory = new()
        {
            Route = RouteOf(_cluster.RangeOf(key)), Name = "nightly", Begin = saved == 0, SavedRevision = saved,
            FollowsMoves = true,
        },
    }).Status);

    private CommandStatus ReadAt(string key, ulong revision) => _cluster.Write(key, Txn.Command(new Transaction
    {
        Success = { new TransactionOperation { Get = new() { Key = Bytes(key), Revision = revision } } },
    })).Status;

    private bool IsUnchanged(string key, ulong since) => _cluster.Write(key,
        Txn.Command(new Transaction { Compares = { new Compare { Key = Bytes(key), UnchangedSince = since } } })).Flag;

    private void RestartAll()
    {
        foreach (var group in _cluster.Groups)
        {
            group.Checkpoint();
            group.CrashAndRecover();
        }
    }
}
