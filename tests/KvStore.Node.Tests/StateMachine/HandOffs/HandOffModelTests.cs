using KvStore.StateMachine.Commands;
using KvStore.StateMachine.CrossRange;
using KvStore.StateMachine.HandOffs;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Ranges;
using KvStore.StateMachine.Sessions;
using KvStore.Storage.Engine;
using KvStore.Tests;
using static KvStore.Node.Tests.StateMachine.GroupHarness;
using static KvStore.Node.Tests.StateMachine.HandOffs.HandOffHarness;

namespace KvStore.Node.Tests.StateMachine.HandOffs;

/// <summary>
/// Random splits, moves, merges and aborts run among writes, retries, compactions, restarts, Raft snapshots and delayed
/// hand-off steps. Every key must keep its owner, its revisions, its history and the results of its writes.
/// </summary>
public sealed class HandOffModelTests
{
    [Fact]
    public void RandomHandOffsPreserveKeysHistoryAndSessionResults()
    {
        var outcomes = new HashSet<(bool IsMerge, bool IsSplit, HandOffPhase Phase)>();
        for (var seed = 1; seed <= 12 && (seed <= TestSize.Of(3, 12) || outcomes.Count < 6); seed++)
        {
            using var cluster = new HandOffHarness { ChunkBytes = 150 };
            new Run(cluster, new Random(seed)).Play(1500);
            outcomes.UnionWith(cluster.Map.EndedHandOffs.Select(each => (each.IsMerge, each.Kept != null, each.Phase)));
        }
        Assert.Equal(6, outcomes.Count);
    }

    private sealed record Write(string Key, ulong Revision, string? Value, ulong Create, ulong Version, ulong Lease);

    private sealed record Answered(string Key, SessionId Session, ulong Sequence, CommandResult Result, int Merges);

    private sealed class Run(HandOffHarness cluster, Random random)
    {
        private readonly List<Write> _history = [];
        private readonly Dictionary<string, Write> _live = [];
        private readonly List<Answered> _answers = [];
        private readonly List<SessionId> _sessions = [];
        private IEnumerator<CommandResult>? _driver;
        private HandOff? _handOff;
        private ulong _sequence;
        private ulong _lease;
        private int _merges;

        public void Play(int steps)
        {
            _lease = (ulong)cluster.Apply(1, new() { GrantLease = new() { TimeToLiveUs = 1000 * Second } }).Number;
            _sessions.Add(cluster[1].OpenSession(1000 * Second));
            for (var step = 0; step < steps; step++) Act();
            while (_handOff is not null) Drive();
            Verify();
        }

        private void Act()
        {
            cluster[(ulong)random.Next(4)].Time += (ulong)random.Next(1000);
            switch (random.Next(100))
            {
                case < 14: Increment(); break;
                case < 18: PutMany(); break;
                case < 22: Remove(); break;
                case < 30: Retry(); break;
                case < 34: Compact(); break;
                case < 40: RepeatStep(); break;
                case < 43: Restart(); break;
                case < 46: Verify(); break;
                case < 47 when _handOff is not null && random.Next(2) == 0:
                    cluster.Apply(0, HandOffSteps.Abort(_handOff, "the test says so"));
                    ChangeLeader();
                    break;
                default: Drive(); break;
            }
        }

        private string AnyUnit() => $"{(char)('a' + random.Next(10))}/";

        private string AnyKey() => $"{AnyUnit()}{random.Next(4)}";

        private void Increment()
        {
            var (key, session) = (AnyKey(), _sessions[random.Next(_sessions.Count)]);
            var result = cluster.Write(key, GroupHarness.Increment(key, 1), session, ++_sequence);
            if (result.Status == CommandStatus.SessionExpired)
                _sessions.Add(cluster[cluster.RangeOf(key).Group.Value].OpenSession(1000 * Second));
            if (result.Status is CommandStatus.SessionExpired or CommandStatus.EpochNotMatch) return;
            Assert.Equal(CommandStatus.Ok, result.Status);
            Record(key, result.Revision, $"{result.Number}");
            _answers.Add(new Answered(key, session, _sequence, result, _merges));
        }

        /// <summary>
        /// Writes four keys in one transaction. Their records share a revision, so a hand-off chunk can end in the
        /// middle of a revision.
        /// </summary>
        private void PutMany()
        {
            var unit = AnyUnit();
            var knowsLease = cluster[cluster.RangeOf(unit).Group.Value].Machine.Leases.IsLive(new(_lease));
            var lease = knowsLease && random.Next(2) == 0 ? _lease : 0;
            var puts = Enumerable.Range(0, 4).Select(i => new TransactionPut
            {
                Key = Bytes($"{unit}{i}"), Value = Bytes($"{random.Next(1000)}"), Lease = lease,
                TtlMs = lease == 0 && i == 0 ? 1_000_000UL : 0,
            }).ToList();
            var transaction = new Transaction { Success = { puts.Select(p => new TransactionOperation { Put = p }) } };
            var result = cluster.Write(unit, new Command { Transaction = transaction });
            if (result.Status == CommandStatus.EpochNotMatch) return;
            Assert.Equal(CommandStatus.Ok, result.Status);
            foreach (var put in puts) Record(Text(put.Key.Span), result.Revision, Text(put.Value.Span), lease);
        }

        private void Remove()
        {
            var key = AnyKey();
            if (cluster.Write(key, Delete(key)) is { Flag: true } result) Record(key, result.Revision, null);
        }

        private void Record(string key, Revision revision, string? value, ulong lease = 0)
        {
            Assert.True(revision.Value > (_history.FindLast(write => write.Key == key)?.Revision ?? 0));
            _live.Remove(key, out var before);
            var write = value is null ? new Write(key, revision.Value, null, 0, 0, 0)
                : new(key, revision.Value, value, before?.Create ?? revision.Value, (before?.Version ?? 0) + 1, lease);
            _history.Add(write);
            if (value is not null) _live[key] = write;
        }

        private void Retry()
        {
            if (_answers.Count == 0) return;
            var (key, session, sequence, first, merges) = _answers[random.Next(_answers.Count)];
            var result = cluster.Write(key, GroupHarness.Increment(key, 1), session, sequence);
            // The session may be reported as expired only if a merge has happened since the original write. A merge has
            // that effect when the session is not valid for the other range.
            if (result.Status == CommandStatus.SessionExpired) Assert.True(merges < _merges);
            else if (result.Status != CommandStatus.EpochNotMatch) Assert.Equal(first, result);
        }

        private void Compact()
        {
            var key = AnyKey();
            if (cluster.OwnerOf(key) is { Store.Revision.Value: var newest })
                cluster.Compact(cluster.RangeOf(key), new Revision(newest - Math.Min(newest, (ulong)random.Next(8))));
        }

        private void RepeatStep()
        {
            if (cluster.Steps.Count == 0) return;
            var back = random.Next(Math.Min(cluster.Steps.Count, random.Next(2) == 0 ? 4 : 200));
            var (group, command) = cluster.Steps[^(back + 1)];
            cluster.Apply(group, command);
        }

        private void Restart()
        {
            ChangeLeader();
            var group = cluster[(ulong)random.Next(4)];
            var before = group.Machine.CaptureState();
            if (random.Next(3) == 0) group.Checkpoint();
            if (random.Next(3) == 0) group.InstallOwnSnapshot();
            else group.CrashAndRecover();
            Assert.Equal(before, group.Machine.CaptureState(), MessageEquality.Exact);
        }

        private void ChangeLeader()
        {
            _driver?.Dispose();
            _driver = null;
        }

        private void Drive()
        {
            var handOff = _handOff ??= Begin();
            _driver ??= cluster.Drive(handOff.Id).GetEnumerator();
            if (_driver.MoveNext()) return;
            if (handOff.IsMerge) _merges++;
            ChangeLeader();
            _handOff = null;
        }

        private HandOff Begin()
        {
            var (key, ranges) = (AnyUnit(), cluster.Ranges.ToList());
            var range = cluster.RangeOf(key);
            var pair = ranges.Zip(ranges.Skip(1)).FirstOrDefault(each => each.First.Group == each.Second.Group);
            if (pair.First is not null && random.Next(2) == 0)
            {
                _merges++;
                return cluster.BeginMerge(pair.Second, pair.First, dropsHistory: random.Next(4) > 0);
            }
            var part = Text(range.Start.Span) == key ? HandOffPart.Whole : (HandOffPart)random.Next(3);
            return cluster.Begin(key, (range.Group.Value + (ulong)random.Next(2)) % 3 + 1, part);
        }

        private void Verify()
        {
            var open = cluster.Groups.SelectMany(group => group.Machine.Owned.All).Where(range => !range.IsClosed)
                .Where(range => range.Descriptor.Keyspace == cluster.RangeOf("a").Keyspace).ToList();
            foreach (var key in _history.Select(write => write.Key).Distinct())
                Assert.InRange(open.Count(range => Holds(range, key)), _handOff is null ? 1 : 0, 1);
            foreach (var range in open) Verify(range);
            if (_handOff is not null) return;
            Assert.Equal(_live.Values.Count(write => write.Lease != 0),
                cluster.Groups.Sum(group => group.Machine.Leases.Find(new(_lease))?.Keys.Count ?? 0));
        }

        private void Verify(OwnedRange range)
        {
            using var snapshot = range.Store.Snapshot(null, SnapshotHistory.All);
            var live = _live.Values.Where(write => Holds(range, write.Key))
                .OrderBy(write => write.Key, StringComparer.Ordinal).ToList();
            Assert.Equal(live, snapshot.Scan(default, default).Select(AsWrite));
            Assert.Equal(live, snapshot.Scan(default, default, ScanOrder.Descending).Select(AsWrite).Reverse());
            Assert.Equal(live.Count, range.Store.Keys);
            Assert.Equal(live.Sum(write => write.Key.Length + write.Value!.Length), range.Store.Bytes);
            var compacted = range.Store.CompactRevision;
            Assert.Equal(_history.Where(write => write.Revision > compacted.Value && Holds(range, write.Key)),
                snapshot.RecordsAfter(compacted).Select(each => AsWrite(StoredRecord.Parse(each.Record, each.Id))));
            Assert.Equal(snapshot.Records(Revision.Zero).Sum(each => each.Record.Length), range.Store.RecordBytes);
        }

        private static bool Holds(OwnedRange range, string key) => range.Descriptor.Contains(Bytes(key).Span);

        private static Write AsWrite(Storage.Engine.KeyValue value) => new(Text(value.Key.Span), value.Modified.Value,
            Text(value.Value.Span), value.Create.Value, value.Version, value.Lease);

        private static Write AsWrite(StoredRecord record) => new(Text(record.Key), record.Modified.Value,
            record.IsTombstone ? null : Text(record.Value), record.Create.Value, record.Version, record.Lease);
    }
}
