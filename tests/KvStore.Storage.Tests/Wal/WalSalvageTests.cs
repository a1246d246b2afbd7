using KvStore.Raft;
using KvStore.Simulation.MemoryStorage;
using KvStore.Storage.FileSystem;
using KvStore.Storage.Wal;
using KvStore.Tests;
using Microsoft.Extensions.Logging.Abstractions;
using static KvStore.Storage.Tests.Wal.WalBench;

namespace KvStore.Storage.Tests.Wal;

/// <summary>After any fault, a group's log is either correct from its first entry on, or declared incomplete.</summary>
public sealed class WalSalvageTests
{
    private const int Block = WalFormat.BlockBytes, Groups = 3;
    private const string First = $"{WalDirectory}/00000001.wal";
    private static readonly WalOptions Small = Options(segmentBytes: 8 * Block) with
    {
        Groups = [new GroupId(1), new GroupId(2), new GroupId(3)],
    };

    private readonly MemoryFileSystem _disk = new();

    private enum Ending { Shutdown, Crash }

    [Theory, InlineData(false), InlineData(true)]
    public void No_fault_yields_a_wrong_log_even_if_the_power_fails_during_the_salvage(bool crashes)
    {
        for (ulong seed = 1; seed <= (ulong)TestSize.Of(300, 5000); seed++)
        {
            var (disk, faults, truth) = RandomHistory(seed, crashes ? Ending.Crash : Ending.Shutdown);
            List<string> what = [$"seed {seed}"];
            if (seed % 3 == 0) what.Add(seed % 9 == 0 ? faults.InVotes() : faults.InOneCopyOfVotes());
            for (ulong i = 0; i <= seed % 4; i++) what.Add(faults.InSegments());

            disk.StopAtOperation = disk.OperationCount + 1 + (long)(seed % 23);
            Assert.True(Record.Exception(() => Start(disk).Dispose()) is null or MachineStoppedException);
            disk.Crash(seed);

            for (int start = 0; start < 3; start++)
            {
                using var wal = Start(disk);
                IReadOnlyList<WalGroupRecovery> groups = wal.TakeRecovered();
                Assert.True(groups.Count == Groups, string.Join("; ", what));
                foreach (WalGroupRecovery group in groups.Where(group => !group.IsEndUnknown))
                    Assert.True(truth[group.Group].Matches(group), $"group {group.Group}: {string.Join("; ", what)}");
            }
        }
    }

    [Fact]
    public void Faults_in_old_batches_and_in_one_copy_of_the_votes_leave_the_end_of_every_log_known()
    {
        for (ulong seed = 1; seed <= (ulong)TestSize.Of(150, 3000); seed++)
        {
            var (disk, faults, truth) = RandomHistory(seed, Ending.Shutdown);
            string what = $"seed {seed}: {faults.InOldBatches()}; {faults.InOldBatches()}; {faults.InOneCopyOfVotes()}";

            using var wal = Start(disk);
            Assert.All(wal.TakeRecovered(),
                group => Assert.True(!group.IsEndUnknown && truth[group.Group].Matches(group), what));
        }
    }

    [Fact]
    public void A_quiet_group_survives_a_hole_without_a_clean_shutdown()
    {
        using (var wal = Open(_disk))
        {
            wal.Write(Batch(Append(1, 1, 3)).Vote(1, 1).Vote(2, 1));
            for (ulong i = 1; i <= 70; i++) wal.Write(Batch(Append(2, i, i)));
        }
        _disk.Flip(First, 3 * Block);

        using var salvaged = Start(_disk, Options());
        Assert.Equal([(false, 1UL, 3UL), (false, 3UL, 70UL)],
            salvaged.TakeRecovered().Select(log => (log.IsEndUnknown, log.First.Value, log.Last.Value)));
    }

    [Theory, InlineData(3), InlineData(100)]
    public void After_a_crash_the_next_batch_states_where_every_log_ends(int groups)
    {
        WalOptions options = Options(segmentBytes: 1 << 20, targetBytes: 4 << 20);
        Random random = new(groups);
        List<TrueLog> truth = [.. Enumerable.Range(1, groups).Select(id => new TrueLog(new GroupId((ulong)id)))];
        using (var wal = Open(_disk, options))
        {
            foreach (TrueLog log in truth) wal.Write(Batch(log.Extend(random)).Vote(log.Group.Value, 1));
            for (int i = 0; i < 20; i++) wal.Write(truth[random.Next(groups - 1)].Change(random));
        }

        // The loss of the last batch, which no later one has sealed, is a torn write.
        foreach (BatchDescriptor hit in BatchesOf(First).SkipLast(1).TakeLast(20))
        {
            MemoryFileSystem disk = _disk.CrashClone(0);
            disk.Flip(First, hit.Offset + random.Next(hit.Header.TotalBytes));

            using var salvaged = Start(disk, options);
            Assert.All(salvaged.TakeRecovered().Zip(truth),
                pair => Assert.True(!pair.First.IsEndUnknown && pair.Second.Matches(pair.First), $"{hit}"));
        }
    }

    [Fact]
    public void A_hole_that_is_longer_than_the_next_batch_remembers_leaves_the_other_ends_unknown()
    {
        using (var wal = Open(_disk, Options(segmentBytes: 1 << 20)))
        {
            wal.Write(Batch(Append(1, 1, 1)).Vote(1, 1));
            wal.Write(Batch(Append(1, 2, 2)));
            WalBatch wide = Batch();
            for (ulong group = 2; group <= 100; group++) wide.Vote(group, 1).Records.Add(Append(group, 1, 1));
            wal.Write(wide);
            wal.Seal();
        }
        foreach (BatchDescriptor hit in BatchesOf(First).Skip(2).Take(2)) _disk.Flip(First, hit.Offset);

        using var salvaged = Start(_disk, Options(segmentBytes: 1 << 20));
        Assert.Equal([1UL], salvaged.TakeRecovered().Where(log => log.IsEndUnknown).Select(log => log.Group.Value));
    }

    [Fact]
    public void A_log_whose_only_copy_was_a_lost_repetition_is_not_taken_for_empty()
    {
        WalOptions options = Options(segmentBytes: 8 * Block);
        using (var wal = Open(_disk, options))
        {
            wal.Write(Batch(Append(1, 1, 1)).Vote(1, 1).Vote(2, 1));
            for (ulong i = 1; i <= 7; i++) wal.Write(Batch(Append(2, i, i), Compacted(2, i)));
        }
        Start(_disk, options).Dispose();
        const string Second = $"{WalDirectory}/00000002.wal";
        BatchDescriptor repetition = BatchesOf(Second)[^1];

        // This run finds the entry in the repetition, and releases the segment with the original.
        using (var wal = Open(_disk, options)) wal.Write(Batch(Append(2, 8, 8)));
        _disk.Flip(Second, repetition.Offset);

        using var salvaged = Start(_disk, options);
        WalGroupRecovery log = salvaged.TakeRecovered()[0];
        Assert.True(log.IsEndUnknown || log.Last == new LogIndex(1));
    }

    [Fact]
    public void A_lost_entry_with_a_newer_term_proves_that_all_votes_are_outdated()
    {
        const string Votes = $"{WalDirectory}/votes";
        byte[] outdated;
        using (var wal = Open(_disk))
        {
            wal.Write(Batch(Append(1, 1, 1), Append(2, 1, 1)).Vote(1, 1).Vote(2, 1));
            outdated = _disk.ReadAll(Votes);
            wal.Write(Batch(Append(1, 2, 2, term: 2)).Vote(1, 2));
            wal.Seal();
        }
        _disk.Overwrite(Votes, outdated);
        _disk.Flip(First, 2 * Block);

        using var salvaged = Start(_disk, Options());
        Assert.Equal([true, true], salvaged.TakeRecovered().Select(log => log.IsEndUnknown));
    }

    [Fact]
    public void A_removal_in_a_hole_leaves_the_end_of_that_log_unknown()
    {
        using (var wal = Open(_disk))
        {
            wal.Write(Batch(Append(1, 1, 1), Append(2, 1, 1)).Vote(1, 1).Vote(2, 1));
            wal.Write(Batch(Removed(1)));
            wal.Seal();
        }
        _disk.Flip(First, 2 * Block);

        using var salvaged = Start(_disk, Options());
        Assert.Equal([true, false], salvaged.TakeRecovered().Select(log => log.IsEndUnknown));
    }

    [Fact]
    public void Entries_that_a_hole_may_have_replaced_are_dropped()
    {
        using (var wal = Open(_disk))
        {
            wal.Write(Batch(Append(1, 1, 3)).Vote(1, 2));
            wal.Write(Batch(Append(1, 3, 3, term: 2)));
            wal.Write(Batch(Append(1, 4, 4, term: 2)));
        }
        _disk.Flip(First, 2 * Block);

        using var salvaged = Start(_disk, Options());
        Assert.Equal(new LogIndex(4), Assert.Single(salvaged.TakeRecovered()).First);
    }

    [Fact]
    public void An_incomplete_log_stays_incomplete_after_its_segments_were_released()
    {
        GroupId lost = new(1);
        using (var wal = Open(_disk))
        {
            wal.Write(Batch(Append(1, 1, 1)).Vote(1, 1));
            wal.Write(Batch(Append(1, 2, 2)));
            wal.Write(Batch(Append(2, 1, 1)).Vote(2, 1));
        }
        _disk.Flip(First, 2 * Block);

        using (var wal = Start(_disk, Options()))
        {
            for (ulong i = 2; !wal.IsAtTarget; i++)
            {
                Assert.Equal(LogIndex.None, wal.IndexToForget(lost));
                wal.Write(Batch(Append(2, i, i), Compacted(2, i)));
            }
            Assert.Equal(lost, wal.GroupToCheckpoint);
            wal.Write(Batch(wal.RecordToForget(lost)));
            wal.Finish();
        }

        using var intact = Open(_disk);
        Assert.Equal([true, false], intact.TakeRecovered().Select(log => log.IsEndUnknown));
    }

    [Fact]
    public void A_lost_file_that_returns_after_its_segment_was_written_again_is_refused()
    {
        const string Second = $"{WalDirectory}/00000002.wal";
        using (var wal = Open(_disk, Small with { Groups = [] }))
            for (ulong i = 1; i <= 12; i++) wal.Write(Batch(Append(1, i, i)).Vote(1, 1));
        byte[] lost = _disk.ReadAll(Second);
        _disk.DeleteFile(Second);
        Start(_disk).Dispose();

        _disk.Overwrite($"{WalDirectory}/00000009.wal", lost);

        Assert.Contains("different versions of segment 2",
            Assert.Throws<WalCorruptionException>(() => Start(_disk)).Message, StringComparison.Ordinal);
    }

    [Fact]
    public void A_group_whose_votes_were_lost_stays_incomplete_if_the_hole_closes()
    {
        using (var wal = Open(_disk))
        {
            wal.Write(Batch(Append(1, 1, 1)).Vote(1, 1));
            wal.Seal();
        }
        byte[] whole = _disk.ReadAll(First);
        _disk.Flip(First, 2 * Block);
        _disk.DeleteFile($"{WalDirectory}/votes");
        Start(_disk, Options() with { Groups = [new GroupId(1)] }).Dispose();

        _disk.Overwrite(First, whole);

        using var intact = Open(_disk);
        Assert.True(Assert.Single(intact.TakeRecovered()).IsEndUnknown);
    }

    [Theory, InlineData(false), InlineData(true)]
    public void A_power_failure_during_the_recovery_of_an_unsynced_removal_loses_no_votes(bool hasHole)
    {
        using (var wal = Open(_disk, Small with { Groups = [] }))
        {
            wal.Write(Batch(Append(2, 1, 1)).Vote(1, 1).Vote(2, 1));
            wal.Write(Batch(Append(1, 1, 1), Append(2, 2, 2)));
            if (hasHole) _disk.Flip(First, Block);
            _disk.StopAtOperation = _disk.OperationCount + 2;
            Assert.Throws<MachineStoppedException>(() => wal.Write(Batch(Removed(1))));
        }
        _disk.KillProcess();
        List<MemoryFileSystem> crashed = [];
        _disk.BeforeOperation = _ => crashed.AddRange(Enumerable.Range(0, 4).Select(i => _disk.CrashClone((ulong)i)));

        using var restarted = Start(_disk);

        Assert.Equal(new GroupId(2), Assert.Single(restarted.TakeRecovered()).Group);
        Assert.All(crashed, disk =>
        {
            using var wal = Start(disk);
            Assert.All(wal.TakeRecovered(), log => Assert.Equal(new Term(1), log.HardState.Term));
        });
    }

    [Fact]
    public void Neither_restarts_nor_probes_cost_an_incomplete_log_its_entries()
    {
        WalOptions options = Options(targetBytes: 512 << 10);
        using (var wal = Open(_disk, options))
            for (ulong i = 1; i <= 3; i++) wal.Write(Batch(Append(1, i, i)).Vote(1, 1));
        _disk.Flip(First, 2 * Block);
        for (int start = 0; start < 8; start++) Start(_disk, options).Dispose();

        using var salvaged = Start(_disk, options);
        Assert.Equal(2 * options.SegmentBytes, salvaged.Bytes);

        for (int probe = 0; probe < 200; probe++) salvaged.TryProbe();
        Assert.Equal(LogIndex.None, salvaged.IndexToForget(new GroupId(1)));
    }

    private static Storage.Wal.Wal Start(MemoryFileSystem disk, WalOptions? options = null)
    {
        Storage.Wal.Wal wal;
        try
        {
            wal = Open(disk, options ?? Small);
        }
        catch (WalCorruptionException corruption)
        {
            wal = Storage.Wal.Wal.Salvage(disk, options ?? Small, Id, NullLogger.Instance, corruption);
            wal.AcceptCorruption();
        }

        wal.RepeatLogEnds();
        return wal;
    }

    private List<BatchDescriptor> BatchesOf(string path)
    {
        using var file = _disk.Open(path, FileOpen.ReadOnly);
        using ReadBuffer buffer = new();
        return SegmentScan.Read(file, number: 1, Id, buffer).Batches;
    }

    private static (MemoryFileSystem, WalFaults, Dictionary<GroupId, TrueLog>) RandomHistory(ulong seed, Ending ending)
    {
        MemoryFileSystem disk = new();
        Random random = new((int)seed);
        Dictionary<GroupId, TrueLog> truth = Small.Groups.ToDictionary(group => group, group => new TrueLog(group));
        using var wal = Open(disk, Small with { Groups = [] });
        foreach (TrueLog log in truth.Values) wal.Write(Batch(log.Extend(random)).Vote(log.Group.Value, 1));

        WriteSome();
        WalFaults faults = new(disk, WalDirectory, seed);
        WriteSome();
        if (ending == Ending.Shutdown) wal.Finish();
        else SealAndWitness();
        return (disk, faults, truth);

        // A vote records the witness in both of its copies, so that no lost batch passes for a torn write.
        void SealAndWitness()
        {
            wal.Seal();
            wal.Write(truth[new GroupId(1)].VoteAgain());
        }

        void WriteSome()
        {
            for (int i = 1 + random.Next(30); i > 0; i--)
                wal.Write(truth[new GroupId(1 + (ulong)random.Next(1 + random.Next(Groups)))].Change(random));
        }
    }

    private sealed class TrueLog(GroupId group)
    {
        private readonly List<Entry> _entries = [];
        private ulong _term = 1;
        private int _compacted;

        public GroupId Group => group;

        public WalRecord Extend(Random random)
        {
            ulong next = (ulong)_entries.Count + 1;
            Entry[] added = Entries(next, next + (ulong)random.Next(3), _term, bytes: random.Next(2500));
            _entries.AddRange(added);
            return WalRecord.Append(group, added);
        }

        public WalBatch Change(Random random)
        {
            int kind = random.Next(10);
            if (kind >= 5) return Batch(Extend(random));

            int point = random.Next(Math.Max(_compacted, _entries.Count - 4), _entries.Count + 1);
            if (kind < 3 && point > 0)
            {
                _compacted = point;
                return Batch(Compacted(group.Value, (ulong)point, _entries[point - 1].Term.Value));
            }

            _entries.RemoveRange(point, _entries.Count - point);
            _term++;
            return Batch(Extend(random)).Vote(group.Value, _term);
        }

        public WalBatch VoteAgain() => Batch().Vote(group.Value, ++_term);

        public bool Matches(WalGroupRecovery found) =>
            found.HardState.Term.Value == _term && found.Last.Value == (ulong)_entries.Count
            && found.TermAt(found.Last) == _entries[^1].Term
            && found.CompactedIndex.Value <= (ulong)_compacted
            && found.EntriesAfter(found.First.Previous).All(entry => _entries[(int)entry.Index.Value - 1] is var own
                && own.Term == found.TermAt(entry.Index) && own.Payload.Span.SequenceEqual(entry.Payload.Span));
    }
}
