using System.Buffers.Binary;
using System.Security.Cryptography;
using Google.Protobuf;
using KvStore.Etcd.Snapshots;
using KvStore.Etcd.V3;

namespace KvStore.Fuzzing.Targets;

/// <summary>
/// The snapshot files of etcd. An input lists the pages without their trailing zeros, so that mutations hit content and
/// do not shift later pages. The target corrects the checksums. A file that is accepted must survive being written and
/// read again.
/// </summary>
internal sealed class SnapshotTarget : FuzzTarget
{
    private const int PageBytes = BoltWriter.PageBytes, PagesMax = 32;

    private static ReadOnlySpan<byte> PageEnd => "|PAGE|"u8;

    public override IEnumerable<byte[]> Seeds =>
        new[] { Write(Content(valueBytes: 3)), Write(Content(valueBytes: 2100)), WithInlineBuckets() }
            .Select(file => file[..(file.Length / PageBytes * PageBytes)].Chunk(PageBytes)
                .SelectMany(page => (byte[])[.. page.AsSpan().TrimEnd((byte)0), .. PageEnd]).ToArray());

    public override int InputBytesMax => 16 << 10;

    public override long AllocatedBytesMax => 32 << 20;

    public override bool Run(byte[] input)
    {
        var file = ToFile(input);
        // The database file of a stopped etcd has no hash.
        if (input.Length % 2 == 0) file = [.. file, .. SHA256.HashData(file)];
        if (input.Length % 64 == 1) file = input;
        if (Unless<InvalidDataException, SnapshotContent>(() => Read(file)) is not { } content) return false;
        var copy = Read(Write(content));
        Assert.Equal(content.Revision, copy.Revision);
        Assert.Equal(content.Records, copy.Records);
        Assert.Equal(content.Leases, copy.Leases);
        Assert.Equal(content.Accounts.ToImport("etcd"), copy.Accounts.ToImport("etcd"));
        return true;
    }

    private static byte[] ToFile(ReadOnlySpan<byte> input)
    {
        var file = new byte[Math.Clamp(input.Count(PageEnd), 2, PagesMax) * PageBytes];
        var start = 0;
        foreach (var range in input.Split(PageEnd))
        {
            if (start == file.Length) break;
            input[range][..Math.Min(input[range].Length, PageBytes)].CopyTo(file.AsSpan(start));
            start += PageBytes;
        }
        for (var page = 0; page < 2; page++)
        {
            var meta = file.AsSpan(page * PageBytes + BoltFormat.PageHeaderBytes, BoltFormat.MetaBytes);
            BinaryPrimitives.WriteUInt64LittleEndian(meta[^sizeof(ulong)..], BoltFormat.ChecksumOf(meta));
        }
        return file;
    }

    private static SnapshotContent Read(byte[] file) => new SnapshotFile(new MemoryStream(file)).Content;

    private static byte[] Write(SnapshotContent content)
    {
        // The writer yields often. On this thread, it is faster and its allocations are counted.
        SynchronizationContext.SetSynchronizationContext(new InlineContext());
        using var file = new MemoryStream();
        foreach (var part in new SnapshotWriter(content).WriteAsync().ToBlockingEnumerable()) part.Blob.WriteTo(file);
        SynchronizationContext.SetSynchronizationContext(null);
        return file.ToArray();
    }

    private static SnapshotContent Content(int valueBytes) => new(Revision: 6, Compaction: 2,
    [
        .. Enumerable.Range(2, 4).Select(revision => new KeyValue
        {
            Key = ByteString.CopyFromUtf8("key"), Value = ByteString.CopyFrom(new byte[valueBytes]),
            CreateRevision = 2, ModRevision = revision, Version = revision - 1,
        }),
        new KeyValue { Key = ByteString.CopyFromUtf8("key"), ModRevision = 6 },
    ], [new StoredLease { Id = 7, Ttl = 60 }])
    {
        Accounts = new(IsEnabled: true, Revision: 3,
            [new StoredUser { Name = "ann", Roles = { "ops" } }, new StoredUser { Name = "bob" }],
            [new StoredRole { Name = "dev" }, new StoredRole { Name = "ops" }]),
    };

    /// <summary>etcd stores a small bucket within the root page, which <see cref="BoltWriter"/> never does.</summary>
    private static byte[] WithInlineBuckets()
    {
        var source = new BoltReader(new MemoryStream(Write(Content(valueBytes: 3))));
        var root = Leaf(SnapshotSchema.Buckets.Select(name => new BoltEntry(name,
            (byte[])[.. new byte[BoltFormat.BucketHeaderBytes], .. Leaf(source.Bucket(name)!).AsSpan().TrimEnd((byte)0),
                .. new byte[BoltFormat.PageHeaderBytes]], IsBucket: true)));
        var id = BinaryPrimitives.ReadUInt64LittleEndian(root);
        return [.. BoltWriter.Preamble(id, pages: id + 1), .. root];

        static byte[] Leaf(IEnumerable<BoltEntry> entries)
        {
            using var page = new MemoryStream();
            var writer = new BoltWriter(page);
            foreach (var entry in entries) writer.Add(entry);
            writer.FinishTree();
            return page.ToArray();
        }
    }

    private sealed class InlineContext : SynchronizationContext
    {
        public override void Post(SendOrPostCallback d, object? state) => d(state);
    }
}
