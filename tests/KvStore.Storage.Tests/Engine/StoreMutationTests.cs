using KvStore.Storage.Engine;
using KvStore.Storage.Engine.Faster;
using KvStore.Storage.Scrubbing;
using KvStore.Tests;
using static KvStore.Storage.Tests.Engine.GroupStoreTests;

namespace KvStore.Storage.Tests.Engine;

public sealed class StoreMutationTests : IDisposable
{
    private readonly StoreTwins _twins = new("faster");

    public StoreMutationTests()
    {
        using var store = _twins.Open();
        Fill(store);
    }

    public void Dispose() => _twins.Dispose();

    [Theory, InlineData("MANIFEST"), InlineData("state-*"), InlineData("info.dat.0"), InlineData("hlog.log.0")]
    public void A_mutated_file_is_refused_or_opens_with_the_same_values(string pattern)
    {
        var path = PathOf(pattern);
        var valid = File.ReadAllBytes(path);
        var used = Array.FindLastIndex(valid, each => each != 0) + 1;
        var refused = new Mutations(valid[..used]) { Count = 60 }.Check(
            mutated =>
            {
                File.WriteAllBytes(path, [.. mutated, .. valid[used..]]);
                using var store = _twins.Open();
                for (var key = 1; key <= 4; key++) Assert.Equal($"value {key}", Get(store.Ranges.Single(), $"{key}"));
            },
            error => error is StoreCorruptException or RecordCorruptException);
        Assert.NotEqual(0, refused);
    }

    [Fact]
    public void The_scrubber_refuses_a_mutated_log_clearly()
    {
        using var store = _twins.Open();
        var path = PathOf("hlog.log.0");
        new Mutations(File.ReadAllBytes(path)[..512]) { Count = 300 }.Check(
            mutated =>
            {
                _twins.FileSystem.Overwrite(path, mutated);
                store.RecordScrub!.VerifyAll();
            },
            error => error is CorruptFileException);
    }

    [Fact]
    public void A_malformed_state_with_a_correct_checksum_is_refused_clearly()
    {
        using var memory = new StoreTwins("memory");
        using (var store = memory.Open()) Fill(store);
        var directory = $"{memory.Directory}/store-1";
        var manifest = ChecksummedFile.Read(memory.FileSystem, directory, "MANIFEST")!;
        const int stateAt = 20;
        new Mutations(manifest[stateAt..]) { Count = 500 }.Check(
            state =>
            {
                ChecksummedFile.Write(memory.FileSystem, directory, "MANIFEST", [.. manifest[..stateAt], .. state]);
                memory.Open().Dispose();
            },
            error => error is StoreCorruptException or InvalidDataException);
    }

    [Fact]
    public void A_malformed_manifest_with_a_correct_checksum_is_refused_clearly()
    {
        using var memory = new StoreTwins("memory");
        memory.FileSystem.CreateDirectory(memory.Directory);
        new Mutations(new FasterManifest(Guid.Empty, 1024, 7, 9).Encode()) { Count = 300 }.Check(
            content =>
            {
                ChecksummedFile.Write(memory.FileSystem, memory.Directory, FasterManifest.FileName, content);
                var manifest = FasterManifest.Read(memory.FileSystem, memory.Directory);
                Assert.InRange(FasterSizes.BucketsFor(new FasterOptions(), manifest), 1, 1L << 36);
            },
            error => error is StoreCorruptException);
    }

    [Fact]
    public void A_malformed_record_with_a_correct_checksum_is_refused_clearly()
    {
        var valid = File.ReadAllBytes(PathOf("hlog.log.0")).AsSpan(64 + 36, StoredRecord.BytesOf(1, 7)).ToArray();
        new Mutations(valid).Check(
            bytes =>
            {
                if (bytes.Length >= 4) BitConverter.TryWriteBytes(bytes, Crc32C.Of(bytes.AsSpan(4)));
                var record = StoredRecord.Parse(bytes, new RecordId(new RangeIncarnation(1), new Revision(1), 0));
                Assert.InRange(record.Key.Length + record.Value.Length, 0, bytes.Length);
            },
            error => error is RecordCorruptException);
    }

    private static void Fill(GroupStore store)
    {
        var range = store.CreateRange(new RangeIncarnation(1));
        for (ulong key = 1; key <= 4; key++) Put(range, $"{key}", $"value {key}", key);
        Checkpoint(store, "state");
    }

    private string PathOf(string pattern) =>
        Directory.GetFiles(_twins.Directory, pattern, SearchOption.AllDirectories).Single();
}
