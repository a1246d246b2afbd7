using KvStore.Raft;
using KvStore.Simulation.MemoryStorage;
using KvStore.Storage.Wal;
using static KvStore.Storage.Tests.Wal.WalBench;

namespace KvStore.Storage.Tests.Wal;

/// <summary>What a restart has to read.</summary>
public sealed class WalRestartTests
{
    /// <summary>A segment holds seven batches with one such entry.</summary>
    private const int SegmentBytes = 64 << 10, EntryBytes = 8000;
    private static readonly WalOptions Roomy = Options(SegmentBytes, targetBytes: 24 * SegmentBytes);

    private readonly MemoryFileSystem _disk = new();

    private int Files => _disk.List(WalDirectory).Count(name => SegmentFile.NumberOf(name) is not null);

    [Fact]
    public void Recovery_reads_each_file_once_even_if_recycling_has_changed_their_order()
    {
        using (var wal = Open(_disk, Roomy)) Write(wal, 1, 100, kept: 40);
        var (files, read) = (Files, 0L);
        _disk.BeforeOperation = operation =>
        {
            if (operation.Kind == FileOperationKind.Read && operation.Path.EndsWith(".wal", StringComparison.Ordinal))
                read += operation.Length;
        };

        using var again = Open(_disk, Roomy);

        // Recovery also looks at each file's first block, and writes the newest batch again.
        Assert.InRange(read, files * SegmentBytes, files * (SegmentBytes + WalFormat.BlockBytes) + 2 * EntryBytes);
        Assert.Equal(40, Assert.Single(again.TakeRecovered()).Entries().Count);
    }

    [Theory, InlineData(true), InlineData(false)]
    public void Free_files_from_an_earlier_peak_are_deleted(bool restarts)
    {
        using (var wal = Open(_disk, Roomy))
        {
            Write(wal, 1, 120, kept: 120);
            Write(wal, 121, 125, kept: 1);
            Assert.InRange(Files, 18, 20);
            if (!restarts) Write(wal, 126, 400, kept: 1);
        }
        if (restarts) Open(_disk, Roomy).Dispose();

        Assert.InRange(Files, 2, 3);
    }

    [Fact]
    public void Only_a_quiet_group_releases_entries_and_only_those_before_the_logs_of_busy_groups()
    {
        var (busy, quiet) = (new GroupId(1), new GroupId(2));
        using var wal = Open(_disk, Roomy);
        wal.Write(Batch(Append(2, 1, 3)).Vote(2, 1));
        Write(wal, 1, 70, kept: 70);
        Assert.False(wal.QuietGroups.TryTakeDue(out _));

        wal.Write(Batch(Append(2, 4, 4)));
        Write(wal, 71, 100, kept: 50);

        Assert.True(wal.QuietGroups.TryTakeDue(out var due));
        Assert.Equal(quiet, due);
        Assert.False(wal.QuietGroups.TryTakeDue(out _));
        Assert.Equal((new LogIndex(3), LogIndex.None),
            (wal.QuietGroups.IndexToRelease(quiet), wal.QuietGroups.IndexToRelease(busy)));
    }

    private static void Write(Storage.Wal.Wal wal, ulong from, ulong to, ulong kept)
    {
        for (var i = from; i <= to; i++)
        {
            var batch = Batch(Append(1, i, i, bytes: EntryBytes)).Vote(1, 1);
            if (i > kept) batch.Records.Add(Compacted(1, i - kept));
            wal.Write(batch);
        }
    }
}
