using static System.Buffers.Binary.BinaryPrimitives;
using static KvStore.Etcd.Snapshots.BoltFormat;

namespace KvStore.Etcd.Snapshots;

/// <summary>
/// Writes the B+trees of a bbolt file from sorted entries, one tree after the other. Each page is written after its
/// children, so only one unfinished page per level is in memory.
/// </summary>
/// <param name="output">Receives the pages that follow <see cref="Preamble"/>.</param>
internal sealed class BoltWriter(Stream output)
{
    public const int PageBytes = 4096;
    private const int FreelistId = 2, PreamblePages = 3;

    /// <summary>
    /// The usual and the minimum number of children per branch. With etcd's keys, the usual number fits into one page.
    /// bbolt fails on a branch with only one child.
    /// </summary>
    private const int Children = 100, ChildrenMin = 2;

    private readonly List<BoltEntry> _leaf = [];
    private int _leafBytes = PageHeaderBytes;

    /// <summary>For each level from the leaves up, the written pages that have no parent yet.</summary>
    private readonly List<List<(byte[] FirstKey, ulong Page)>> _orphans = [];

    /// <summary>The length of the file so far in pages, including the preamble.</summary>
    public ulong Pages { get; private set; } = PreamblePages;

    /// <summary>Returns the first pages of a file: two meta pages and an empty freelist.</summary>
    public static byte[] Preamble(ulong root, ulong pages)
    {
        var bytes = new byte[PreamblePages * PageBytes];
        for (var id = 0; id < FreelistId; id++)
        {
            WriteHeader(bytes.AsSpan(id * PageBytes), (ulong)id, MetaPage, count: 0, overflow: 0);
            var meta = bytes.AsSpan(id * PageBytes + PageHeaderBytes, MetaBytes);
            WriteUInt32LittleEndian(meta, Magic);
            WriteUInt32LittleEndian(meta[4..], BoltFormat.Version);
            WriteUInt32LittleEndian(meta[8..], PageBytes);
            WriteUInt64LittleEndian(meta[16..], root);
            WriteUInt64LittleEndian(meta[32..], FreelistId);
            WriteUInt64LittleEndian(meta[40..], pages);
            WriteUInt64LittleEndian(meta[48..], (ulong)id);
            WriteUInt64LittleEndian(meta[56..], ChecksumOf(meta));
        }
        WriteHeader(bytes.AsSpan(FreelistId * PageBytes), FreelistId, FreelistPage, count: 0, overflow: 0);
        return bytes;
    }

    /// <summary>
    /// Returns the directory entry that names a finished tree as a bucket and points to its root page.
    /// </summary>
    public static BoltEntry Bucket(byte[] name, ulong root)
    {
        var value = new byte[BucketHeaderBytes];
        WriteUInt64LittleEndian(value, root);
        return new BoltEntry(name, value, IsBucket: true);
    }

    /// <summary>Adds an entry to the current tree. Its key must be greater than the previous one.</summary>
    public void Add(BoltEntry entry)
    {
        var bytes = ElementBytes + entry.Key.Length + entry.Value.Length;
        // Start a new leaf only if the current one has at least two entries. Otherwise each value of just over half a
        // page would get a page of its own, which would double the file size.
        if (_leaf.Count >= 2 && _leafBytes + bytes > PagesFor(_leafBytes) * PageBytes) WriteLeaf();
        _leaf.Add(entry);
        _leafBytes += bytes;
    }

    /// <summary>Finishes the current tree, which may be empty, and returns its root page.</summary>
    public ulong FinishTree()
    {
        WriteLeaf();
        for (var level = 0; level < _orphans.Count - 1 || _orphans[level].Count > 1; level++)
            WriteBranch(level, _orphans[level].Count);
        var root = _orphans[^1][0].Page;
        _orphans.Clear();
        return root;
    }

    private static int PagesFor(int bytes) => (bytes + PageBytes - 1) / PageBytes;

    private static void WriteHeader(Span<byte> page, ulong id, ushort kind, int count, int overflow)
    {
        WriteUInt64LittleEndian(page, id);
        WriteUInt16LittleEndian(page[8..], kind);
        WriteUInt16LittleEndian(page[10..], checked((ushort)count));
        WriteInt32LittleEndian(page[12..], overflow);
    }

    private void WriteLeaf()
    {
        var page = new byte[PagesFor(_leafBytes) * PageBytes];
        var (element, data) = (PageHeaderBytes, PageHeaderBytes + _leaf.Count * ElementBytes);
        foreach (var (key, value, isBucket) in _leaf)
        {
            WriteUInt32LittleEndian(page.AsSpan(element), isBucket ? BucketElement : 0);
            WriteInt32LittleEndian(page.AsSpan(element + 4), data - element);
            WriteInt32LittleEndian(page.AsSpan(element + 8), key.Length);
            WriteInt32LittleEndian(page.AsSpan(element + 12), value.Length);
            key.CopyTo(page.AsMemory(data));
            value.CopyTo(page.AsMemory(data + key.Length));
            (element, data) = (element + ElementBytes, data + key.Length + value.Length);
        }
        WritePage(page, LeafPage, _leaf.Count, level: 0, _leaf.FirstOrDefault().Key.ToArray());
        _leaf.Clear();
        _leafBytes = PageHeaderBytes;
    }

    /// <summary>Writes a branch page whose children are the first pages of a level that have no parent yet.</summary>
    private void WriteBranch(int level, int count)
    {
        var children = _orphans[level][..count];
        _orphans[level].RemoveRange(0, count);
        var (element, data) = (PageHeaderBytes, PageHeaderBytes + count * ElementBytes);
        var page = new byte[PagesFor(data + children.Sum(child => child.FirstKey.Length)) * PageBytes];
        foreach (var (key, child) in children)
        {
            WriteInt32LittleEndian(page.AsSpan(element), data - element);
            WriteInt32LittleEndian(page.AsSpan(element + 4), key.Length);
            WriteUInt64LittleEndian(page.AsSpan(element + 8), child);
            key.CopyTo(page, data);
            (element, data) = (element + ElementBytes, data + key.Length);
        }
        WritePage(page, BranchPage, count, level + 1, children[0].FirstKey);
    }

    private void WritePage(byte[] page, ushort kind, int count, int level, byte[] firstKey)
    {
        WriteHeader(page, Pages, kind, count, overflow: page.Length / PageBytes - 1);
        output.Write(page);
        if (level == _orphans.Count) _orphans.Add([]);
        _orphans[level].Add((firstKey, Pages));
        Pages += (ulong)(page.Length / PageBytes);
        if (_orphans[level].Count == Children + ChildrenMin) WriteBranch(level, Children);
    }
}
