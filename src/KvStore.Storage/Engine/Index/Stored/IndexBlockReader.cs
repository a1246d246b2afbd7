namespace KvStore.Storage.Engine.Index.Stored;

/// <summary>Decodes a block of <see cref="IndexBlockWriter"/> whose checksum has been verified.</summary>
internal ref struct IndexBlockReader(ReadOnlySpan<byte> block)
{
    private readonly ReadOnlySpan<byte> _block = block;
    private int _position;

    /// <summary>Receives one record. The key is valid only during the call.</summary>
    public delegate void Visitor(long page, int offset, in RecordId id, in RecordHead head, bool isAbandoned);

    public void VisitAll(long page, Visitor visit)
    {
        var (key, offset) = (new byte[64], 0);
        ulong incarnation = 0, revision = 0, lease = 0;
        while (_position < _block.Length)
        {
            var flags = (IndexEntryFlags)_block[_position++];
            offset += (int)Read();
            if ((flags & IndexEntryFlags.NewIncarnation) != 0) incarnation = Read();
            revision += ReadDifference();
            var id = new RecordId(new RangeIncarnation(incarnation), new Revision(revision), (uint)Read());
            var create = (flags & IndexEntryFlags.Created) != 0 ? revision - Read() : 0;
            var version = Read();
            lease += ReadDifference();
            var (valueLength, shared, rest) = ((int)Read(), (int)Read(), (int)Read());
            if (key.Length < shared + rest) Array.Resize(ref key, 2 * (shared + rest));
            _block.Slice(_position, rest).CopyTo(key.AsSpan(shared));
            _position += rest;
            var head = new RecordHead
            {
                Key = key.AsSpan(0, shared + rest), Create = create, Version = version, LeaseOrDeadline = lease,
                HasDeadline = (flags & IndexEntryFlags.Deadline) != 0,
                IsTombstone = (flags & IndexEntryFlags.Tombstone) != 0, ValueLength = valueLength,
            };
            visit(page, offset, id, head, (flags & IndexEntryFlags.Abandoned) != 0);
        }
    }

    private ulong ReadDifference()
    {
        var value = Read();
        return (value >> 1) ^ (0 - (value & 1));
    }

    private ulong Read() => Paging.Varint.Read(_block, ref _position);
}
