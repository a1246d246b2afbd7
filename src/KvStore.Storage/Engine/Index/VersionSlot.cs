using System.Runtime.InteropServices;

namespace KvStore.Storage.Engine.Index;

/// <summary>What the index keeps of one record: one cache line.</summary>
[StructLayout(LayoutKind.Sequential)]
internal struct VersionSlot
{
    public const uint TombstoneFlag = 0x8000_0000;

    public ulong Modified;
    public ulong Create;
    public ulong Version;
    public ulong LeaseOrDeadline;
    public uint Sub;
    /// <summary>The length of the value and its trailer in the lower 31 bits, and the tombstone flag.</summary>
    public uint LengthAndFlag;
    /// <summary>Which stay of the range's lineage wrote the record; 0 is the range's own.</summary>
    public int Lineage;
    /// <summary>The entry (key) that it belongs to.</summary>
    public int Owner;
    /// <summary>The key's next older version; 0 when there is none.</summary>
    public int Older;
    /// <summary>
    /// A version further back (skew-binary distances), so that a search in a long history takes logarithmic time. It
    /// may have been freed: see <see cref="KeyIndex"/>.
    /// </summary>
    public int Jump;
    public uint Depth;
    /// <summary>Whether <see cref="LeaseOrDeadline"/> is a deadline.</summary>
    public bool HasDeadline;
    /// <summary>Whether the range's pages have this version too.</summary>
    public bool IsPaged;
    /// <summary>Whether it is counted in <see cref="IndexTables.SettledBytes"/>.</summary>
    public bool IsSettled;

    public readonly ulong Lease => HasDeadline ? 0 : LeaseOrDeadline;
    public readonly ulong Deadline => HasDeadline ? LeaseOrDeadline : 0;
    public readonly bool IsTombstone => (LengthAndFlag & TombstoneFlag) != 0;
    public readonly int ValueLength => (int)(LengthAndFlag & 0x7FFF_FFFF);
    public readonly bool IsAfter(in VersionSlot other) =>
        Modified != other.Modified ? Modified > other.Modified : Sub > other.Sub;
    public readonly KeyState State =>
        new(new Revision(Create), new Revision(Modified), Version, Lease) { Deadline = Deadline };

    public static VersionSlot Of(in RecordId id, in RecordHead record, int lineage) => new()
    {
        Modified = id.Revision.Value, Create = record.Create, Version = record.Version,
        LeaseOrDeadline = record.LeaseOrDeadline, HasDeadline = record.HasDeadline, Sub = id.Sub,
        LengthAndFlag = (uint)record.ValueLength | (record.IsTombstone ? TombstoneFlag : 0), Lineage = lineage,
    };
}

/// <summary>One key of the index.</summary>
[StructLayout(LayoutKind.Sequential)]
internal struct EntrySlot
{
    /// <summary>Where its bytes are (<see cref="KeyBytes"/>).</summary>
    public ulong Key;
    /// <summary>Its newest version; 0 while it has none.</summary>
    public int Newest;
    /// <summary>
    /// Its oldest version: the only one that may be at or before what was dropped. While the index is rebuilt, the
    /// newest at or before the compaction revision, before it is linked.
    /// </summary>
    public int Oldest;
}
