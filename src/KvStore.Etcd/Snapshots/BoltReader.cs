using System.Numerics;
using static System.Buffers.Binary.BinaryPrimitives;
using static KvStore.Etcd.Snapshots.BoltFormat;

namespace KvStore.Etcd.Snapshots;

/// <summary>
/// Reads the buckets of a bbolt file, keeping one page per tree level in memory. It validates every number in the file,
/// and throws <see cref="InvalidDataException"/> with a message that callers can append to the file's name.
/// </summary>
internal sealed class BoltReader
{
    private const int DepthMax = 32, PageBytesMin = 512, PageBytesMax = 1 << 20;

    /// <summary>
    /// Limits the allocation that a corrupt header can cause. A valid leaf holds only a few large values.
    /// </summary>
    private const int NodeBytesMax = 256 << 20;

    private readonly Stream _file;
    private readonly ulong _root, _pages;

    /// <param name="file">A stream that can seek.</param>
    public BoltReader(Stream file)
    {
        _file = file;
        if (file.Length < PageHeaderBytes + sizeof(uint)
            || ReadUInt32LittleEndian(Read(PageHeaderBytes, sizeof(uint))) != Magic)
            throw new InvalidDataException("is not an etcd snapshot: it does not begin like a bbolt database");
        var first = ReadMeta(0);
        PageBytes = ReadInt32LittleEndian(first.AsSpan(8));
        if (PageBytes is < PageBytesMin or > PageBytesMax || !BitOperations.IsPow2(PageBytes))
            throw Corrupted($"its page size is {PageBytes}");
        // Both meta pages must be valid. If one is corrupt, bbolt falls back to the other, which can silently lose the
        // last transaction.
        var meta = new[] { first, ReadMeta(PageBytes) }.MaxBy(each => ReadUInt64LittleEndian(each.AsSpan(48)))!;
        (_root, _pages) = (ReadUInt64LittleEndian(meta.AsSpan(16)), ReadUInt64LittleEndian(meta.AsSpan(40)));
        if (_pages > (ulong)(file.Length / PageBytes))
            throw new InvalidDataException($"is truncated: it has {file.Length / PageBytes} of {_pages} pages");
    }

    public int PageBytes { get; }

    public static InvalidDataException Corrupted(string reason) => new($"is corrupted: {reason}");

    /// <summary>Returns the entries of a top-level bucket in key order, or null if there is no such bucket.</summary>
    public IEnumerable<BoltEntry>? Bucket(byte[] name)
    {
        var found = Entries(ReadNode(_root)).LastOrDefault(each => each.Key.Span.SequenceEqual(name));
        if (!found.IsBucket) return null;
        if (found.Value.Length < BucketHeaderBytes) throw Corrupted("the header of a bucket is incomplete");
        var root = ReadUInt64LittleEndian(found.Value.Span);
        return Entries(root == 0 ? found.Value[BucketHeaderBytes..] : ReadNode(root));
    }

    private IEnumerable<BoltEntry> Entries(ReadOnlyMemory<byte> root)
    {
        var path = new Stack<(ReadOnlyMemory<byte> Node, int Next)>([(root, 0)]);
        var (previous, visited) = (ReadOnlyMemory<byte>.Empty, 0UL);
        while (path.TryPop(out var top))
        {
            var (node, count) = (top.Node, CountOf(top.Node.Span));
            if (ReadUInt16LittleEndian(node.Span[8..]) == LeafPage)
            {
                for (var i = 0; i < count; i++)
                {
                    var entry = EntryOf(node, i);
                    if (entry.Key.Span.SequenceCompareTo(previous.Span) <= 0)
                        throw Corrupted("the keys of a bucket are out of order");
                    previous = entry.Key;
                    yield return entry;
                }
            }
            else if (top.Next < count)
            {
                if (path.Count >= DepthMax || ++visited > _pages) throw Corrupted("its pages do not form a tree");
                var child = ReadUInt64LittleEndian(node.Span[(PageHeaderBytes + top.Next * ElementBytes + 8)..]);
                path.Push((node, top.Next + 1));
                path.Push((ReadNode(child), 0));
            }
        }
    }

    private static int CountOf(ReadOnlySpan<byte> node)
    {
        if (node.Length < PageHeaderBytes) throw Corrupted("the page of an inline bucket is incomplete");
        var (kind, count) = (ReadUInt16LittleEndian(node[8..]), ReadUInt16LittleEndian(node[10..]));
        return (kind == LeafPage || (kind == BranchPage && count > 0))
            && PageHeaderBytes + count * ElementBytes <= node.Length
            ? count : throw Corrupted($"page {ReadUInt64LittleEndian(node)} is not a valid leaf or branch");
    }

    private static BoltEntry EntryOf(ReadOnlyMemory<byte> leaf, int index)
    {
        var offset = PageHeaderBytes + index * ElementBytes;
        var element = leaf.Span[offset..];
        var key = (long)offset + ReadUInt32LittleEndian(element[4..]);
        var value = key + ReadUInt32LittleEndian(element[8..]);
        var end = value + ReadUInt32LittleEndian(element[12..]);
        if (end > leaf.Length) throw Corrupted($"an entry exceeds page {ReadUInt64LittleEndian(leaf.Span)}");
        return new BoltEntry(leaf[(int)key..(int)value], leaf[(int)value..(int)end],
            IsBucket: (ReadUInt32LittleEndian(element) & BucketElement) != 0);
    }

    private byte[] ReadMeta(long offset)
    {
        if (_file.Length < offset + PageHeaderBytes + MetaBytes)
            throw new InvalidDataException($"is truncated: it has only {_file.Length} bytes");
        var meta = Read(offset + PageHeaderBytes, MetaBytes);
        if (ReadUInt64LittleEndian(meta.AsSpan(56)) != ChecksumOf(meta))
            throw Corrupted("the checksum of a meta page does not match");
        var version = ReadUInt32LittleEndian(meta.AsSpan(4));
        return version == BoltFormat.Version ? meta
            : throw new InvalidDataException($"has bbolt format {version}, but only {BoltFormat.Version} is supported");
    }

    /// <summary>Reads a page with its overflow pages.</summary>
    private byte[] ReadNode(ulong id)
    {
        if (id >= _pages) throw Corrupted($"it refers to page {id}, but has only {_pages} pages");
        var first = Read((long)id * PageBytes, PageBytes);
        var pages = 1L + ReadUInt32LittleEndian(first.AsSpan(12));
        if (ReadUInt64LittleEndian(first) != id || (ulong)pages > _pages - id || pages * PageBytes > NodeBytesMax)
            throw Corrupted($"the header of page {id} is invalid");
        return pages == 1 ? first : Read((long)id * PageBytes, (int)pages * PageBytes);
    }

    private byte[] Read(long offset, int length)
    {
        var bytes = new byte[length];
        _file.Position = offset;
        _file.ReadExactly(bytes);
        return bytes;
    }
}
