namespace KvStore.Storage.Engine.Index.Paging;

/// <summary>Encodes a key's version for a page, and leaves out the fields that have their usual values.</summary>
internal static class PagedVersionCodec
{
    public const int BytesMax = 56;

    [Flags]
    private enum Fields : byte { Tombstone = 1, Deadline = 2, Sub = 4, Updated = 8, Lease = 16, Lineage = 32 }

    public static bool IsTombstone(ReadOnlySpan<byte> state) => ((Fields)state[0] & Fields.Tombstone) != 0;

    /// <returns>The number of bytes written.</returns>
    public static int Write(in VersionSlot version, Span<byte> state)
    {
        var fields = (version.IsTombstone ? Fields.Tombstone : 0) | (version.HasDeadline ? Fields.Deadline : 0)
            | (version.Sub != 0 ? Fields.Sub : 0) | (version.LeaseOrDeadline != 0 ? Fields.Lease : 0)
            | (!version.IsTombstone && (version.Create != version.Modified || version.Version != 1)
                ? Fields.Updated : 0)
            | (version.Lineage != 0 ? Fields.Lineage : 0);
        state[0] = (byte)fields;
        int at = 1;
        Varint.Write(state, ref at, version.Modified);
        Varint.Write(state, ref at, (ulong)version.ValueLength);
        if ((fields & Fields.Sub) != 0) Varint.Write(state, ref at, version.Sub);
        if ((fields & Fields.Updated) != 0)
        {
            Varint.Write(state, ref at, version.Modified - version.Create);
            Varint.Write(state, ref at, version.Version);
        }
        if ((fields & Fields.Lease) != 0) Varint.Write(state, ref at, version.LeaseOrDeadline);
        if ((fields & Fields.Lineage) != 0) Varint.Write(state, ref at, (ulong)version.Lineage);
        return at;
    }

    public static VersionSlot Read(ReadOnlySpan<byte> state)
    {
        var (fields, at) = ((Fields)state[0], 1);
        var version = new VersionSlot { IsPaged = true, HasDeadline = (fields & Fields.Deadline) != 0 };
        version.Modified = Varint.Read(state, ref at);
        version.LengthAndFlag = (uint)Varint.Read(state, ref at);
        if ((fields & Fields.Tombstone) != 0) version.LengthAndFlag |= VersionSlot.TombstoneFlag;
        else (version.Create, version.Version) = (version.Modified, 1);
        if ((fields & Fields.Sub) != 0) version.Sub = (uint)Varint.Read(state, ref at);
        if ((fields & Fields.Updated) != 0)
        {
            version.Create -= Varint.Read(state, ref at);
            version.Version = Varint.Read(state, ref at);
        }
        if ((fields & Fields.Lease) != 0) version.LeaseOrDeadline = Varint.Read(state, ref at);
        if ((fields & Fields.Lineage) != 0) version.Lineage = (int)Varint.Read(state, ref at);
        return version;
    }
}
