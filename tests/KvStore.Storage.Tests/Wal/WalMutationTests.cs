using KvStore.Simulation.MemoryStorage;
using KvStore.Storage.Wal;
using KvStore.Tests;
using static KvStore.Storage.Tests.Wal.WalBench;

namespace KvStore.Storage.Tests.Wal;

public sealed class WalMutationTests
{
    private const int Block = WalFormat.BlockBytes;
    private const string Segment = $"{WalDirectory}/00000001.wal", Votes = $"{WalDirectory}/votes";
    private static readonly WalOptions Small = Options(segmentBytes: 4 * Block);
    private static readonly uint Seed = WalFormat.SeedOf(Id);

    private readonly MemoryFileSystem _disk = new();

    /// <summary>The blocks of the segment are its head, one batch with every kind of record, and the seal.</summary>
    public WalMutationTests()
    {
        using var wal = Open(_disk, Small);
        wal.Write(Batch(Append(1, 1, 4, bytes: 8), Compacted(1, 2), Reset(2, 7), Append(2, 8, 8, bytes: 8), Removed(3))
            .Vote(1, 1).Vote(2, 1));
        wal.Seal();
    }

    [Theory, InlineData(Segment), InlineData(Votes)]
    public void A_mutated_file_is_refused_or_recovers_the_same_log(string path)
    {
        var expected = Recover(_disk.CrashClone(0), Small);
        new Mutations(_disk.ReadAll(path)) { Count = 300 }.Check(
            content =>
            {
                // Compare the recovered log only if the vote file was mutated or the segment's seal record is intact. A
                // segment without its seal looks as if its last write was torn, so recovery may return a shorter log.
                var recovered = Recover(With(path, content), Small);
                var seal = _disk.ReadAll(path).AsSpan(2 * Block, Block);
                if (path == Votes || content.AsSpan().IndexOf(seal) == 2 * Block)
                    Assert.Equal(expected, recovered);
            },
            IsClearError);
    }

    [Fact]
    public void Malformed_batches_with_correct_checksums_are_refused_clearly()
    {
        var segment = _disk.ReadAll(Segment);
        var used = WalFormat.BatchHeaderBytes + (int)WalFormat.Get32(segment.AsSpan(Block + 44));
        var refused = new Mutations(segment[Block..(Block + used)]) { Count = 1500 }.Check(
            mutated =>
            {
                var content = segment[..(2 * Block)].Concat(new byte[2 * Block]).ToArray();
                var batch = content.AsSpan(Block, Block);
                batch.Clear();
                mutated.CopyTo(batch);
                WalFormat.Put32(batch[52..], Crc32C.Append(Seed, batch[WalFormat.BatchHeaderBytes..]));
                WalFormat.Put32(batch[60..], Crc32C.Append(Seed, batch[..60]));
                ReadEverything(With(Segment, content));
            },
            IsClearError);
        Assert.NotEqual(0, refused);
    }

    [Fact]
    public void Malformed_votes_with_correct_checksums_are_refused_clearly()
    {
        var votes = _disk.ReadAll(Votes);
        new Mutations(votes[..64]) { Count = 300 }.Check(
            mutated =>
            {
                byte[] content = [.. votes];
                mutated.CopyTo(content, 0);
                WalFormat.Put32(content.AsSpan(Block - 4), Crc32C.Append(Seed, content.AsSpan(0, Block - 4)));
                ReadEverything(With(Votes, content));
            },
            IsClearError);
    }

    private static bool IsClearError(Exception error) =>
        error is WalCorruptionException && error.Message.Contains(WalDirectory, StringComparison.Ordinal);

    private static void ReadEverything(MemoryFileSystem disk)
    {
        using var wal = Open(disk, Small);
        foreach (var group in wal.TakeRecovered()) group.EntriesAfter(group.CompactedIndex);
    }

    private MemoryFileSystem With(string path, byte[] content)
    {
        var disk = _disk.CrashClone(0);
        disk.Overwrite(path, content);
        return disk;
    }
}
