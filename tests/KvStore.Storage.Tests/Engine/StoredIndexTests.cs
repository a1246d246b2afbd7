using KvStore.Storage.Engine;
using KvStore.Storage.Scrubbing;
using static KvStore.Storage.Tests.Engine.GroupStoreTests;

namespace KvStore.Storage.Tests.Engine;

/// <summary>
/// Tests the key index that a FASTER store saves on disk. The stores here keep only two log pages of 64 KiB in memory.
/// </summary>
public sealed class StoredIndexTests : IDisposable
{
    private const int PageBytes = 64 << 10, Keys = 1100, ValueBytes = 2000;
    /// <summary>
    /// The size of every record of these tests, and the log offset of the second record. The first record starts at
    /// offset 64.
    /// </summary>
    private const int RecordBytes = 2096, SecondRecord = 64 + RecordBytes;

    private readonly StoreTwins _twins = new("faster", memoryBytes: 0);

    private string Store => $"{_twins.Directory}/store-1";

    private string Catalog => Directory.GetFiles(Store, "index-*").Single();

    public void Dispose() => _twins.Dispose();

    [Fact]
    public void A_start_reads_the_index_and_the_tail_but_no_other_values()
    {
        Write('a');
        Assert.InRange(BytesReadByStart(), 1, 3 * PageBytes);
        Assert.InRange(IndexFiles().Sum(file => file.Value.Length), 1, Keys * 16);
        Assert.Empty(_twins.Log.Take());
        AssertValues('a');
    }

    [Fact]
    public void A_checkpoint_only_appends_the_index_of_new_pages()
    {
        Write('a');
        var before = IndexFiles("index.*");
        Write('b', keys: 100);
        var after = IndexFiles("index.*");
        Assert.All(before, file => Assert.Equal(file.Value, after[file.Key][..file.Value.Length]));
        Assert.InRange(after.Sum(file => file.Value.Length) - before.Sum(file => file.Value.Length), 1, 130 * 16);
    }

    [Theory]
    [InlineData("no index", "has no stored index", 35)]
    [InlineData("flipped catalog", "is corrupt", 35)]
    [InlineData("newer format", "has an unknown format", 35)]
    [InlineData("missing file", "index.1 is missing", 16)]
    [InlineData("empty file", "index.1 is truncated", 16)]
    [InlineData("flipped block", "index.1 fails its checksum", 1)]
    public void The_damaged_part_of_an_index_is_rebuilt_once(string corruption, string reason, int pages)
    {
        Write('a', keys: 36 * 31 + 1);
        var disk = _twins.FileSystem;
        switch (corruption)
        {
            case "no index": DeleteIndex(); break;
            case "flipped catalog": disk.Flip(Catalog, 100); break;
            case "newer format": ChecksummedFile.Write(disk, Store, Path.GetFileName(Catalog), [2]); break;
            case "missing file": File.Delete($"{Store}/index.1"); break;
            case "empty file": disk.Overwrite($"{Store}/index.1", []); break;
            default: disk.Flip($"{Store}/index.1", 1000); break;
        }

        AssertValues('a');
        Assert.Collection(_twins.Log.Take(), line => Assert.Contains(reason, line, StringComparison.Ordinal),
            line => Assert.EndsWith($"index of {pages} of 35 log pages.", line, StringComparison.Ordinal));
        Assert.InRange(BytesReadByStart(), 1, 3 * PageBytes);
        Assert.Empty(_twins.Log.Take());
    }

    /// <summary>
    /// After a downgrade, an earlier release changes the log without updating or deleting the index files. The current
    /// release must detect that those files are stale.
    /// </summary>
    [Theory, InlineData(false), InlineData(true)]
    public void An_index_that_an_earlier_release_has_left_behind_is_not_trusted(bool isCatalogRenamed)
    {
        Write('a');
        // These writes reach the stored index but no checkpoint, so the next start overwrites their log pages.
        using (var store = _twins.Open()) PutAll(store, 'x', Keys);
        var (stale, staleCatalog) = (IndexFiles(), Catalog);
        Write('b', keys: 7);
        using (var store = _twins.Open())
        {
            var range = PutAll(store, 'b', Keys);
            range.Compact(range.Revision);
            Checkpoint(store, "");
            Assert.True(store.Reclaim());
            Checkpoint(store, "");
        }

        Assert.False(File.Exists($"{Store}/index.0"));
        var catalog = Catalog;
        DeleteIndex();
        foreach (var (path, content) in stale) File.WriteAllBytes(path, content);
        if (isCatalogRenamed) File.Move(staleCatalog, catalog);

        AssertValues('b');
        Assert.NotEmpty(_twins.Log.Take());
        Assert.Equal(catalog, Catalog);
        Assert.False(File.Exists($"{Store}/index.0"));
    }

    [Fact]
    public void A_full_disk_postpones_the_index_and_nothing_else()
    {
        Write('a');
        DeleteIndex();
        _twins.FillDisk();
        AssertValues('a');
        Assert.Single(_twins.Log.Take(), line => line.Contains("the disk is nearly full", StringComparison.Ordinal));
        Assert.Empty(IndexFiles());

        _twins.EmptyDisk();
        AssertValues('a');
        Assert.InRange(BytesReadByStart(), 1, 3 * PageBytes);
    }

    [Theory]
    [InlineData(9, 1)] // the range incarnation
    [InlineData(100, 1)] // the value
    [InlineData(0, RecordBytes)] // the whole record, which then looks like unused space
    public void A_corrupt_record_that_the_start_skips_is_found_by_a_read_and_by_the_scrubber(int offset, int length)
    {
        Write('a');
        var log = $"{Store}/hlog.log.0";
        var bytes = File.ReadAllBytes(log);
        if (length == 1) bytes[SecondRecord + offset] ^= 1;
        else Array.Clear(bytes, SecondRecord + offset, length);
        File.WriteAllBytes(log, bytes);

        using var store = _twins.Open();
        Assert.Equal(ValueOf('a'), Get(store.Ranges.Single(), KeyOf(0)));
        Assert.Throws<RecordCorruptException>(() => Get(store.Ranges.Single(), KeyOf(1)));
        Assert.Equal(log, Assert.Throws<CorruptFileException>(() => store.RecordScrub!.VerifyAll()).Path);
    }

    [Theory, InlineData(false), InlineData(true)]
    public void A_store_with_a_missing_or_truncated_log_file_does_not_open(bool isMissing)
    {
        Write('a');
        if (isMissing) File.Delete($"{Store}/hlog.log.1");
        else _twins.FileSystem.Overwrite($"{Store}/hlog.log.1", new byte[PageBytes]);
        Assert.Contains("hlog.log.1", Assert.Throws<StoreCorruptException>(_twins.Open).Message,
            StringComparison.Ordinal);
    }

    [Fact]
    public void An_index_that_was_rebuilt_from_a_corrupt_log_is_not_kept()
    {
        Write('a');
        DeleteIndex();
        _twins.FileSystem.Flip($"{Store}/hlog.log.0", SecondRecord + 9);
        Assert.Throws<StoreCorruptException>(_twins.Open);

        _twins.FileSystem.Flip($"{Store}/hlog.log.0", SecondRecord + 9);
        AssertValues('a');
    }

    private static string KeyOf(int number) => $"key/{number:0000}";

    private static string ValueOf(char letter) => new(letter, ValueBytes);

    private static RangeStore PutAll(GroupStore store, char letter, int keys)
    {
        var range = store.Ranges.SingleOrDefault() ?? store.CreateRange(new RangeIncarnation(1));
        for (var i = 0; i < keys; i++) Put(range, KeyOf(i), ValueOf(letter), range.Revision.Value + 1);
        return range;
    }

    private void Write(char letter, int keys = Keys)
    {
        using var store = _twins.Open();
        PutAll(store, letter, keys);
        Checkpoint(store, "");
    }

    private void AssertValues(char letter)
    {
        using var store = _twins.Open();
        for (var i = 0; i < Keys; i++) Assert.Equal(ValueOf(letter), Get(store.Ranges.Single(), KeyOf(i)));
    }

    private long BytesReadByStart()
    {
        var before = _twins.LogBytesRead;
        _twins.Open().Dispose();
        return _twins.LogBytesRead - before;
    }

    private Dictionary<string, byte[]> IndexFiles(string pattern = "index*") =>
        Directory.GetFiles(Store, pattern).ToDictionary(path => path, File.ReadAllBytes);

    private void DeleteIndex() => Array.ForEach(Directory.GetFiles(Store, "index*"), File.Delete);
}
