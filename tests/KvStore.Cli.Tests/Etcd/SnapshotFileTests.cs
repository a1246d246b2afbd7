using System.Text;
using Google.Protobuf;
using KvStore.Etcd.Snapshots;
using KvStore.Etcd.V3;

namespace KvStore.Cli.Tests.Etcd;

/// <summary>The reader and the writer of etcd's snapshot files, without a server.</summary>
public sealed class SnapshotFileTests
{
    private const int ChecksumBytes = 32;

    /// <summary>Returns the content of a snapshot with three puts per revision. All keys share one lease.</summary>
    internal static SnapshotContent Content(int records, int valueBytes = 10) => new(
        (records + 2) / 3 + 1, Compaction: 0, Enumerable.Range(0, records).Select(i => new KeyValue
        {
            Key = ByteString.CopyFromUtf8($"k{i}"), Value = ByteString.CopyFrom(new byte[valueBytes]),
            CreateRevision = i / 3 + 2, ModRevision = i / 3 + 2, Version = 1, Lease = -7,
        }), [new StoredLease { Id = -7, Ttl = 3_600 }]);

    internal static async Task<byte[]> BytesOfAsync(SnapshotContent content)
    {
        using var file = new MemoryStream();
        await foreach (var part in new SnapshotWriter(content).WriteAsync()) part.Blob.WriteTo(file);
        return file.ToArray();
    }

    /// <summary>
    /// Returns the database of an etcd that has the key "k0" from revision 2, and whose revision was then raised by
    /// <c>etcdutl snapshot restore --bump-revision --mark-compacted</c>.
    /// </summary>
    internal static byte[] BumpedFile(string storageVersion, long bumpedTo, long compaction)
    {
        var write = Content(records: 1).Records.Single();
        write.Lease = 0;
        BoltEntry[] keys =
        [
            new(SnapshotSchema.RevisionKey(2), write.ToByteArray()), new(SnapshotSchema.RevisionKey(bumpedTo), default),
        ];
        BoltEntry[] meta =
        [
            new(SnapshotSchema.ScheduledCompaction, SnapshotSchema.RevisionKey(compaction)),
            new(SnapshotSchema.StorageVersion, Encoding.UTF8.GetBytes(storageVersion)),
        ];
        using var pages = new MemoryStream();
        var (writer, buckets) = (new BoltWriter(pages), new List<BoltEntry>());
        foreach (var name in SnapshotSchema.Buckets)
        {
            Array.ForEach(name == SnapshotSchema.Keys ? keys : name == SnapshotSchema.Meta ? meta : [], writer.Add);
            buckets.Add(BoltWriter.Bucket(name, writer.FinishTree()));
        }
        buckets.ForEach(writer.Add);
        return [.. BoltWriter.Preamble(writer.FinishTree(), writer.Pages), .. pages.ToArray()];
    }

    [Theory]
    [InlineData("3.8.0", 1_000, "3.7 is the newest supported")]
    [InlineData("3.6.0", 999, "is corrupted")]
    public void A_later_format_and_an_empty_record_above_the_compaction_are_refused(string version, long compaction,
        string message) => Assert.Contains(message, Assert.Throws<InvalidDataException>(
            () => new SnapshotFile(new MemoryStream(BumpedFile(version, bumpedTo: 1_000, compaction)))).Message);

    /// <summary>
    /// The record counts cover the shapes of the bbolt B+ tree. A leaf page holds two records of this size, and the
    /// writer completes a branch page at the 102nd leaf.
    /// </summary>
    [Theory]
    [InlineData(0)]
    [InlineData(3)]
    [InlineData(202)]
    [InlineData(204)]
    [InlineData(205)]
    public async Task Trees_of_every_shape_are_read_back(int records)
    {
        var written = Content(records, valueBytes: 1_500);
        var read = new SnapshotFile(new MemoryStream(await BytesOfAsync(written))).Content;
        Assert.Equal((written.Revision, 0), (read.Revision, read.Compaction));
        Assert.Equal(written.Records, read.Records);
        Assert.Equal(written.Leases, read.Leases);
    }

    [Theory]
    [InlineData("ann")]
    [InlineData("ops")]
    public async Task A_user_or_role_whose_name_differs_from_its_key_is_refused(string name)
    {
        var accounts =
            SnapshotAccounts.None with { Users = [new() { Name = "ann" }], Roles = [new() { Name = "ops" }] };
        var bytes = (await BytesOfAsync(Content(records: 0) with { Accounts = accounts }))[..^ChecksumBytes];
        bytes[bytes.AsSpan().LastIndexOf(Encoding.UTF8.GetBytes(name))]++;
        Assert.Contains("another name",
            Assert.Throws<InvalidDataException>(() => new SnapshotFile(new MemoryStream(bytes))).Message);
    }

    [Fact]
    public async Task A_newest_revision_without_a_write_is_kept()
    {
        var bytes = await BytesOfAsync(Content(records: 3) with { Revision = 9, Compaction = 8 });
        Assert.Equal(9, new SnapshotFile(new MemoryStream(bytes)).Content.Revision);
    }

    /// <summary>
    /// The test removes the file's checksum, because a checksum mismatch would reject every corruption before the pages
    /// are parsed.
    /// </summary>
    [Fact]
    public async Task Random_corruption_is_refused_or_leaves_a_well_formed_file()
    {
        var good = (await BytesOfAsync(Content(records: 200)))[..^ChecksumBytes];
        var (random, bytes, reasons) = (new Random(1), new byte[good.Length], new HashSet<string>());
        for (var round = 0; round < 3_000; round++)
        {
            good.CopyTo(bytes, 0);
            for (var changes = random.Next(1, 4); changes > 0; changes--)
            {
                // Corrupt the start of a page, where its header and elements are. Prefer small values, which are valid
                // page ids.
                var page = random.Next(bytes.Length / BoltWriter.PageBytes) * BoltWriter.PageBytes;
                bytes[page + random.Next(16 << random.Next(9))] = (byte)random.Next(random.Next(2) == 0 ? 24 : 256);
            }
            using var file = new MemoryStream(bytes, 0, round % 20 == 0 ? random.Next(bytes.Length) : bytes.Length);
            try
            {
                var revisions = new SnapshotFile(file).Content.Records.Select(each => each.ModRevision).ToList();
                Assert.Equal(revisions.Order(), revisions);
            }
            catch (InvalidDataException e)
            {
                reasons.Add(e.Message);
            }
        }
        foreach (var reason in (string[])["truncated", "meta page", "out of order", "exceeds page", "are missing"])
            Assert.Contains(reasons, each => each.Contains(reason, StringComparison.Ordinal));
    }
}
