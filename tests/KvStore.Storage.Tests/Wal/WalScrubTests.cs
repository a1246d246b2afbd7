using KvStore.Raft;
using KvStore.Simulation.MemoryStorage;
using KvStore.Storage.Scrubbing;
using KvStore.Storage.Wal;
using static KvStore.Storage.Tests.Wal.WalBench;

namespace KvStore.Storage.Tests.Wal;

public sealed class WalScrubTests
{
    private const string Segment = $"{WalDirectory}/00000001.wal", Votes = $"{WalDirectory}/votes";

    [Fact]
    public void A_flipped_bit_in_any_synced_batch_is_found()
    {
        MemoryFileSystem disk = new();
        using var wal = Open(disk);
        wal.Write(Batch(Append(1, 1, 60)).Vote(1, 1));
        wal.Seal();
        var bytes = wal.Integrity.Segments.VerifyAll();
        Assert.Equal(4 * WalFormat.BlockBytes, bytes);
        for (var offset = 0; offset < bytes; offset += 31)
        {
            disk.Flip(Segment, offset);
            Assert.Equal(Segment, Assert.Throws<CorruptFileException>(() => wal.Integrity.Segments.VerifyAll()).Path);
            disk.Flip(Segment, offset);
        }
    }

    [Fact]
    public void A_batch_that_is_larger_than_a_step_is_verified_whole()
    {
        MemoryFileSystem disk = new();
        using var wal = Open(disk, Options(segmentBytes: 8 << 20));
        wal.Write(Batch(Append(1, 1, 1, bytes: 3 << 19)).Vote(1, 1));
        Assert.True(wal.Integrity.Segments.VerifyAll() > 3 << 19);
        disk.Flip(Segment, 3 << 19);
        Assert.Throws<CorruptFileException>(() => wal.Integrity.Segments.VerifyAll());
    }

    [Fact]
    public void A_retired_segment_is_not_needed_by_the_next_start()
    {
        MemoryFileSystem disk = new();
        using (var wal = Open(disk))
        {
            wal.Write(Batch(Append(1, 1, 3)).Vote(1, 1));
            wal.Seal();
            disk.Flip(Segment, WalFormat.BlockBytes + 100);
            Assert.Null(wal.GroupToCheckpoint);

            wal.Integrity.RetireSegments();
            wal.Write(Batch(Append(1, 4, 4)));
            Assert.Equal(new GroupId(1), wal.GroupToCheckpoint);
            Assert.Equal(new LogIndex(3), wal.IndexToForget(new GroupId(1)));
            wal.Write(Batch(Compacted(1, 3)));
            wal.Seal();

            Assert.Null(wal.GroupToCheckpoint);
            wal.Integrity.Segments.VerifyAll();
        }

        Assert.Contains("after 3/1: 4/1", Recover(disk), StringComparison.Ordinal);
    }

    [Fact]
    public void Corrupt_votes_are_found_and_rewritten_from_memory()
    {
        MemoryFileSystem disk = new();
        using (var wal = Open(disk))
        {
            wal.Write(Batch().Vote(1, 5, vote: 2));
            disk.Flip(Votes, 40);
            disk.Flip(Votes, disk.ReadAll(Votes).Length / 2 + 40);
            Assert.Equal(Votes, Assert.Throws<CorruptFileException>(() => wal.Integrity.Votes.VerifyAll()).Path);

            wal.Integrity.RewriteVotes();
            wal.Write(Batch().Vote(2, 1));
            wal.Integrity.Votes.VerifyAll();
        }

        Assert.StartsWith("1: term 5 vote 2", Recover(disk), StringComparison.Ordinal);
    }

    [Fact]
    public async Task Nothing_is_reported_while_segments_are_written_and_recycled()
    {
        MemoryFileSystem disk = new();
        using var wal = Open(disk);
        var writing = Task.Run(() =>
        {
            for (ulong index = 1; index <= 1500; index++)
                wal.Write(Batch(Append(1, index, index), Compacted(1, index)).Vote(1 + index % 40, index));
        });
        do
        {
            wal.Integrity.Segments.VerifyAll();
            wal.Integrity.Votes.VerifyAll();
        }
        while (!writing.IsCompleted);
        await writing;
    }
}
