using KvStore.StateMachine;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.CrossRange;
using KvStore.StateMachine.HandOffs;
using KvStore.StateMachine.Leases;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Ranges;
using KvStore.Storage.Engine;
using static KvStore.Node.Tests.StateMachine.GroupHarness;
using static KvStore.Node.Tests.StateMachine.HandOffs.HandOffHarness;

namespace KvStore.Node.Tests.StateMachine.HandOffs;

/// <summary>What happens to each kind of replicated state when its range moves.</summary>
public sealed class HandOffStateTests : IDisposable
{
    private readonly HandOffHarness _cluster = new();

    public void Dispose() => _cluster.Dispose();

    [Fact]
    public void ARangeThatHasLeftIsNotCreatedAgain()
    {
        _cluster.Move("a", 2);
        _cluster[1].Checkpoint();
        _cluster[1].CrashAndRecover();
        Assert.Equal(CommandStatus.InvalidArgument, _cluster.Apply(1, CreateRange(1, "", "", epoch: 1)).Status);
    }

    [Fact]
    public void ASessionThatEndedElsewhereDoesNotCountWhenItsRangeReturns()
    {
        var session = _cluster[1].OpenSession(10 * Second);
        _cluster.Move("a", 2);
        Assert.Equal(1, _cluster.Write("a", Increment("a", 1), session, 1).Number);
        _cluster[2].Time = 11 * Second;
        _cluster.Move("a", 1);
        Assert.Equal(1, _cluster[1].Machine.Sessions);
        Assert.Equal(CommandStatus.SessionExpired, _cluster.Write("a", Increment("a", 1), session, 1).Status);
    }

    [Fact]
    public void SessionsThatExceedOnePieceArriveWhole()
    {
        var session = _cluster[1].OpenSession(10 * Second);
        var value = new string('v', HandOffSteps.ChunkBytes);
        _cluster.Write("a", Put("a", value));
        Assert.Equal(CommandStatus.Mismatch, _cluster.Write("a", Swap("a", "x", "y"), session, 1).Status);
        _cluster.Write("a", Put("a", "x"));
        _cluster.Move("a", 2);
        Assert.Equal(value, Text(_cluster.Write("a", Swap("a", "x", "y"), session, 1).Current!.Value.Value.Span));
    }

    [Theory, InlineData(4U, 1UL), InlineData(5U, 2UL)]
    [Trait("Category", "Long")]
    public void ARevisionOfMoreThan64MiBMovesFromClusterVersion5On(uint version, ulong owner)
    {
        using var cluster = new HandOffHarness(version);
        var (value, rewrite) = (new string('v', 1 << 20), new Transaction());
        for (var i = 0; i < 66; i++)
        {
            cluster.Write("a/", Put($"a/{i}", value));
            rewrite.Success.Add(new TransactionOperation { Put = new() { Key = Bytes($"a/{i}"), KeepValue = true } });
        }
        cluster.Compact(cluster.RangeOf("a/"), cluster.Write("a/", new Command { Transaction = rewrite }).Revision);

        cluster.Move("a/", 2);

        Assert.Equal((owner, 66), (cluster.RangeOf("a/").Group.Value, cluster.OwnerOf("a/").Store.Keys));
    }

    [Fact]
    public void AKeyKeepsItsRemainingTtlAndDoesNotExpireInAClosedRange()
    {
        (_cluster[1].Time, _cluster[2].Time) = (100 * Second, 7 * Second);
        _cluster.Write("a", new Command { Put = new Put { Key = Bytes("a"), TtlMs = 5000 } });
        _cluster[1].Time += 2 * Second;
        var handOff = RunUntilClosed(_cluster.Begin("a", 2));
        _cluster[1].Time += 10 * Second;
        Assert.Equal(0, Expire(1));
        _cluster.Run(handOff);
        Assert.Equal(10 * Second, _cluster[2].Machine.Expiries.NextDeadline);
        _cluster[2].Time = 10 * Second;
        Assert.Equal((0, 1), (Expire(1), Expire(2)));
    }

    [Fact]
    public void AKeyEndsWithItsLeaseAfterAMove()
    {
        var lease = PutWithLease("a");
        _cluster.Move("a", 2);
        Assert.Equal(lease, _cluster.Get("a")!.Value.Lease);
        _cluster.Apply(1, new() { RevokeLease = new() { Lease = lease } });
        Assert.Equal(2UL, Assert.Single(_cluster[1].Machine.Leases.Agenda.Releases).User.Value);
        Assert.True(_cluster.Apply(2, new() { EndLeases = new() { Leases = { lease } } }).Flag);
        Assert.Null(_cluster.Get("a"));
    }

    [Theory]
    [InlineData(HandOffPhase.Committed)]
    [InlineData(HandOffPhase.Aborted)]
    public void KeysOfALeaseThatEndsWhileTheRangeIsClosedAreDeletedAfterwards(HandOffPhase outcome)
    {
        var lease = PutWithLease("a");
        var handOff = RunUntilClosed(_cluster.Begin("a", 2));
        _cluster.Apply(1, new() { RevokeLease = new() { Lease = lease } });
        _cluster.Apply(2, new() { EndLeases = new() { Leases = { lease } } });
        Assert.NotNull(_cluster.Get("a"));
        if (outcome == HandOffPhase.Aborted) _cluster.Apply(0, HandOffSteps.Abort(handOff, ""));
        Assert.Equal(outcome, _cluster.Run(handOff).Phase);
        if (_cluster[1].Machine.Leases.Agenda.IsCollecting) _cluster.Apply(1, new() { AdvanceLeases = new() });
        Assert.Null(_cluster.Get("a"));
    }

    [Fact]
    public void AMovedKeyIsNotAttachedToAnEtcdLeaseThatReusesTheIdOfItsEndedLease()
    {
        var etcd = KeyspaceId.Etcd.Value;
        _cluster.Apply(2, CreateRange(range: 99, start: "", end: "", group: 2, keyspace: etcd));
        var lease = PutWithLease("a");
        var handOff = _cluster.Begin("a", 2);
        _cluster.RunUntil(handOff, _ => _cluster.Map.FindHandOff(handOff.Id)!.Phase == HandOffPhase.Committed);
        _cluster.Apply(1, new() { RevokeLease = new() { Lease = lease } });
        _cluster.Apply(2, new() { EndLeases = new() { Leases = { lease } } });
        var reuse = new GrantLease { Lease = lease, KeyspaceId = etcd, TimeToLiveUs = Second };
        Assert.Equal((long)lease, _cluster.Apply(2, new() { GrantLease = reuse }).Number);
        _cluster.Run(handOff);
        Assert.Null(_cluster.Get("a"));
    }

    [Fact]
    public void ALeaseWithAChosenIdKeepsItsKeysInItsGroup()
    {
        PutWithLease("a", chosen: 77);
        Assert.Contains("lease 77", _cluster.Move("a", 2).AbortReason, StringComparison.Ordinal);
    }

    [Fact]
    public void CloseWaitsForPreparedPartsAndAcceptsNoNewOne()
    {
        Assert.Equal(CommandStatus.Ok, Prepare("a", 1).Status);
        var handOff = _cluster.Begin("a", 2);
        _cluster.RunUntil(handOff, result => result.Status == CommandStatus.KeyLocked);
        Assert.Equal(CommandStatus.EpochNotMatch, Prepare("b", 2).Status);
        Assert.Equal(CommandStatus.Ok, _cluster.Write("b", Put("b", "1")).Status);
        Assert.True(_cluster.Apply(1, _cluster[1].Machine.Parts.All[0].Abort()).Flag);
        Assert.Equal(HandOffPhase.Committed, _cluster.Run(handOff).Phase);
        Assert.NotNull(_cluster.Get("b"));
    }

    [Fact]
    public void ATransactionThatMeetsAClosedRangeMayBeRetried()
    {
        _cluster.Move("m", 2, HandOffPart.Upper);
        _cluster.Move("m", 1);
        var session = _cluster[1].OpenSession(Second);
        var handOff = RunUntilClosed(_cluster.Begin("m", 3));
        var both = new Command { Transaction = PutAll("a", "z") };
        Assert.Equal(CommandStatus.EpochNotMatch, _cluster.Write("a", both, session, 1).Status);
        _cluster.Apply(0, HandOffSteps.Abort(handOff, ""));
        _cluster.Run(handOff);
        Assert.Equal(CommandStatus.Ok, _cluster.Write("a", both, session, 1).Status);
    }

    [Fact]
    public void HoldsAndTimestampsReachBothParts()
    {
        Hold("a", followsMoves: true);
        _cluster.Apply(1, new()
        {
            HoldSnapshot = new() { Route = RouteOf(_cluster.RangeOf("a")), TimeToLiveUs = Second, HoldsMax = 1 },
        });
        var write = new RangeCommands { Route = RouteOf(_cluster.RangeOf("z")), Commands = { Put("z", "1") } };
        _cluster[1].Apply(new EntryPayload { UnixSecond = 500, Ranges = { write } });
        _cluster[2].Time = 50 * Second;
        _cluster.Move("m", 2, HandOffPart.Upper);
        foreach (var key in new[] { "a", "z" })
        {
            Assert.False(_cluster.Compact(_cluster.RangeOf(key), new Revision(1)).Flag);
            Assert.Equal(500UL, _cluster.OwnerOf(key).Held.SecondOf(new Revision(1)));
            var now = _cluster[_cluster.RangeOf(key).Group.Value].Time;
            Assert.Equal(Revision.Zero, _cluster.OwnerOf(key).SnapshotHolds.FloorAt(now));
        }
    }

    [Fact]
    public void ABackupThatCannotFollowPreventsHandOffs()
    {
        Hold("a", followsMoves: false);
        Assert.Contains("'nightly' cannot follow", _cluster.Move("a", 2).AbortReason, StringComparison.Ordinal);
    }

    [Fact]
    public void AMergeWaitsUntilNoHistoryIsLeft()
    {
        _cluster.Move("m", 2, HandOffPart.Upper);
        _cluster.Move("m", 1);
        _cluster.Write("a", Put("a", "1"));
        Assert.Contains("still have history", Merge(dropsHistory: false).AbortReason, StringComparison.Ordinal);
        foreach (var range in _cluster.Ranges) Assert.True(_cluster.Compact(range, new Revision(1)).Flag);
        Assert.Equal(HandOffPhase.Committed, Merge(dropsHistory: false).Phase);
        Assert.Equal(2UL, _cluster.Write("z", Put("z", "1")).Revision.Value);
    }

    [Fact]
    public void AMergeNeverDropsUnsavedHistory()
    {
        Hold("a", followsMoves: true);
        _cluster.Move("m", 2, HandOffPart.Upper);
        _cluster.Move("m", 1);
        _cluster.Write("a", Put("a", "1"));
        Assert.Contains("has not saved", Merge(dropsHistory: true).AbortReason, StringComparison.Ordinal);
        foreach (var key in new[] { "a", "z" }) Hold(key, followsMoves: true, saved: 1);
        Assert.Equal(HandOffPhase.Committed, Merge(dropsHistory: true).Phase);
        Assert.Equal(new Revision(1), _cluster.OwnerOf("z").Held.Floor);
    }

    [Fact]
    public void ThePartThatStaysHidesTheOtherKeysAtOnceAndFreesThemLater()
    {
        const int Keys = RangeTable.HiddenKeysFreedMax + 10;
        var puts = Enumerable.Range(0, Keys).Select(i => Put($"z{i}", "")).Append(Put("a", ""));
        _cluster[1].Apply(new RangeCommands { Route = RouteOf(_cluster.RangeOf("a")), Commands = { puts } });
        var before = _cluster.OwnerOf("a").Store;
        _cluster.Move("m", 2, HandOffPart.Upper);
        var kept = _cluster.OwnerOf("a").Store;
        Assert.Throws<SnapshotEndedException>(() => before.TryGet("z1"u8, null, out _));
        Assert.True(kept.HasHiddenKeys);
        using (var snapshot = kept.Snapshot(null, SnapshotHistory.All))
        {
            Assert.Equal(1, snapshot.Count([], []));
            Assert.Single(snapshot.Scan(default, default, ScanOrder.Descending));
            Assert.Single(snapshot.Records(Revision.Zero));
        }
        _cluster.Compact(_cluster.RangeOf("a"), kept.Revision);
        Assert.False(kept.HasHiddenKeys);
        Assert.Equal((1, StoredRecord.BytesOf(1, 0)), (kept.Keys, kept.RecordBytes));
        Assert.Equal(Keys, _cluster.OwnerOf("z").Store.Keys);
    }

    [Fact]
    public void ARestoreOrARecoveryAbortsTheCopy()
    {
        var handOff = RunUntilClosed(_cluster.Begin("a", 2));
        _cluster.Apply(1, new() { StartAbove = new() { Number = 1000 } });
        Assert.Contains("interrupted", _cluster.Run(handOff).AbortReason, StringComparison.Ordinal);
    }

    [Fact]
    public void ATargetThatHasLostItsCopyOpensOnlyByForce()
    {
        var handOff = _cluster.Begin("a", 2) with { Phase = HandOffPhase.Committed };
        _cluster.Apply(0, HandOffSteps.Commit(handOff));
        _cluster.Apply(2, new() { StartAbove = new() { Number = 1000 } });
        var finish = HandOffSteps.Finish(handOff);
        Assert.Equal(CommandStatus.FailedPrecondition, _cluster.Apply(2, finish).Status);
        finish.HandOffStep.Finish.Force = true;
        Assert.True(_cluster.Apply(2, finish).Flag);
        Assert.True(_cluster.Apply(1, finish).Flag);
        Assert.Equal(1001UL, _cluster.Write("a", Put("a", "1")).Revision.Value);
        Assert.Null(_cluster[1].Machine.Owned.Find(handOff.Source.Id));
    }

    [Fact]
    public void ACommittedRangeIsCopiedAgainAfterBothGroupsWereRecovered()
    {
        _cluster.Write("a", Put("a", "1"));
        var handOff = RunUntilClosed(_cluster.Begin("a", 2)) with { Phase = HandOffPhase.Committed };
        _cluster.Apply(0, HandOffSteps.Commit(handOff));
        _cluster.Apply(1, new() { StartAbove = new() { Number = 1000, LeaseGap = 1 } });
        Assert.Equal(CommandStatus.FailedPrecondition, _cluster.Apply(2, HandOffSteps.Finish(handOff)).Status);
        Assert.Equal(CommandStatus.Ok, _cluster.Apply(1, HandOffSteps.Start(handOff)).Status);
        var source = _cluster[1].Machine.HandOffs.Outgoing!;
        using var reader = new ChunkReader(source);
        _cluster.Apply(2, HandOffSteps.Stage(handOff, reader.Read(new RecordPosition { Revision = 1 }, 0)));
        Assert.Equal(CommandStatus.Ok, _cluster.Apply(2, HandOffSteps.Seal(source, 0, 0)).Status);
        _cluster.Run(handOff);
        Assert.Equal(2, _cluster.Write("a", Increment("a", 1)).Number);
    }

    [Fact]
    public void ASplitDoesNotBringBackADeletedKeyWhenARecoveryLosesStart()
    {
        _cluster.Write("z", Put("z", "1"));
        var handOff = _cluster.Begin("m", 2, HandOffPart.Upper);
        StageAll(new OutgoingHandOff(handOff, SourcePhase.Copying, _cluster.OwnerOf("z").Store));
        Restart(2);
        _cluster.Write("z", new Command { Delete = new() { Key = Bytes("z") } });
        Recover(1);
        var outcome = _cluster.Run(handOff);
        Assert.Null(_cluster.Get("z"));
        Assert.Contains("interrupted", outcome.AbortReason, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void ARecoveredTargetOpensAboveTheRevisionsThatItMayHaveLost(bool losesCopy)
    {
        _cluster.Write("a", Put("a", "1"));
        Hold("a", followsMoves: true);
        var handOff = _cluster.Begin("a", 2) with { Phase = HandOffPhase.Committed };
        _cluster.Apply(1, HandOffSteps.Start(handOff));
        _cluster.Apply(1, HandOffSteps.Close(handOff));
        _cluster.Apply(0, HandOffSteps.Commit(handOff));
        if (losesCopy)
        {
            Recover(2);
            Assert.Equal(CommandStatus.FailedPrecondition, _cluster.Apply(2, HandOffSteps.Finish(handOff)).Status);
            Restart(2);
        }
        StageAll(_cluster[1].Machine.HandOffs.Outgoing!);
        _cluster.Apply(2, HandOffSteps.Seal(_cluster[1].Machine.HandOffs.Outgoing!, 0, 0));
        if (!losesCopy) Recover(2);
        Restart(2);
        _cluster.Run(handOff);
        var written = _cluster.Write("a", Increment("a", 1));
        Assert.Equal((2L, 1001UL), (written.Number, written.Revision.Value));
        Assert.True(_cluster.OwnerOf("a").Held.Find("nightly")!.IsLost);
    }

    [Fact]
    public void ARecoveryBeforeAHandOffLeavesTheRevisionsOfTheRangeAlone()
    {
        Recover(2);
        _cluster.Move("a", 2);
        Assert.Equal(1UL, _cluster.Write("a", Put("a", "1")).Revision.Value);
    }

    [Fact]
    public void AHoldOnAClosedRangeIsReleasedOnlyAfterTheHandOff()
    {
        Hold("a", followsMoves: true);
        var handOff = RunUntilClosed(_cluster.Begin("a", 2));
        var release = new GroupCommand { ReleaseHistory = new() { Name = "nightly" } };
        Assert.Equal(CommandStatus.EpochNotMatch, _cluster.Apply(1, release).Status);
        Assert.Equal(CommandStatus.EpochNotMatch, _cluster.Apply(1, release).Status);
        _cluster.Run(handOff);
        Assert.Equal(CommandStatus.Ok, _cluster.Apply(2, release).Status);
        Assert.Empty(_cluster.OwnerOf("a").Held.Holds);
    }

    [Fact]
    public void AGroupThatARestoreDidNotReachRaisesItsCountersAndKeepsItsHistory()
    {
        _cluster.Write("a", Put("a", "1"));
        _cluster.Apply(0, new() { StartAbove = new() { Number = 1000, LeaseNumber = 50 } });
        _cluster.Move("a", 2);
        _cluster.Apply(2, _cluster[2].Machine.CommandToReach(_cluster.Map.Floors)!);
        Assert.Null(_cluster[2].Machine.CommandToReach(_cluster.Map.Floors));
        var lease = _cluster.Apply(2, new() { GrantLease = new() { TimeToLiveUs = Second } }).Number;
        Assert.Equal(LeaseId.Given(new(2), 51).Value, (ulong)lease);
        Assert.True(_cluster.Apply(2, new() { OpenSession = new() { TimeToLiveUs = Second } }).Number > 1000);
        Assert.Equal(Revision.Zero, _cluster.OwnerOf("a").Store.CompactRevision);
    }

    private static Transaction PutAll(params string[] keys) => new()
    {
        AcrossRanges = true,
        Success = { keys.Select(key => new TransactionOperation { Put = new() { Key = Bytes(key) } }) },
    };

    private HandOff RunUntilClosed(HandOff handOff)
    {
        _cluster.RunUntil(handOff, _ => _cluster[1].Machine.HandOffs.Outgoing?.Phase == SourcePhase.Closed);
        return handOff;
    }

    private void StageAll(OutgoingHandOff source)
    {
        using var reader = new ChunkReader(source);
        var chunk = reader.Read(new RecordPosition { Revision = 1 }, 0);
        Assert.True(_cluster.Apply(2, HandOffSteps.Stage(source.HandOff, chunk)).Flag);
    }

    private void Recover(ulong group) =>
        _cluster.Apply(group, new() { StartAbove = new() { Number = 1000, LeaseGap = 1 } });

    private void Restart(ulong group)
    {
        _cluster[group].Checkpoint();
        _cluster[group].CrashAndRecover();
    }

    private HandOff Merge(bool dropsHistory) =>
        _cluster.Run(_cluster.BeginMerge(_cluster.RangeOf("a"), _cluster.RangeOf("z"), dropsHistory));

    private long Expire(ulong group) => _cluster.Apply(group, new() { ExpireKeys = new() { KeysMax = 10 } }).Number;

    private ulong PutWithLease(string key, ulong chosen = 0)
    {
        var lease = (ulong)_cluster.Apply(1, new() { GrantLease = new() { TimeToLiveUs = Second, Lease = chosen } })
            .Number;
        _cluster.Write(key, new Command { Put = new Put { Key = Bytes(key), Lease = lease } });
        return lease;
    }

    private CommandResult Prepare(string key, ulong attempt)
    {
        var plan = TransactionPlan.Cut(PutAll(key), KeyspaceId.Default, _cluster.Ranges);
        return _cluster.Apply(1, new TransactionAttempt(plan, new AttemptId(new(1), 1, attempt)).Prepare(0, 0));
    }

    private void Hold(string key, bool followsMoves, ulong saved = 0) => Assert.True(_cluster.Apply(1, new()
    {
        HoldHistory = new()
        {
            Route = RouteOf(_cluster.RangeOf(key)), Name = "nightly", Begin = saved == 0, SavedRevision = saved,
            FollowsMoves = followsMoves,
        },
    }).Flag);
}
