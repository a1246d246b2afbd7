using System.Numerics;

namespace KvStore.Shared.Updates.Json;

/// <summary>
/// A hash table of the members of all objects in one JSON text, which takes at most 4 MiB. An object is identified by
/// the offset of its first member, which needs no slot. Hashes differ between processes, but no result depends on them.
/// </summary>
internal sealed class MemberTable(byte[] text)
{
    /// <summary>The shortest text from the start of one member to the start of another is <c>"":{</c>.</summary>
    private const int MemberBytesMin = 4;

    private const int OffsetBits = 21;
    private const ulong OffsetMask = (1 << OffsetBits) - 1;

    /// <summary>From high to low bits: part of the hash, the object and the member. An empty slot is 0.</summary>
    private ulong[]? _slots;

    /// <summary>Adds a member other than the first. Returns false if the object already has that name.</summary>
    public bool TryAdd(int first, int member)
    {
        var name = text.AsSpan(member);
        if (JsonStrings.AreEqual(text.AsSpan(first), name)) return false;
        ref var slot = ref SlotOf(_slots ??= CreateSlots(), first, name, out var tag);
        if (slot != 0) return false;
        slot = tag | (uint)member;
        return true;
    }

    /// <summary>Returns the offset of the member with a name, or null if the object has none.</summary>
    /// <param name="first">The object's first member.</param>
    /// <param name="name">Text that starts with the name in quotes.</param>
    public int? Find(int first, ReadOnlySpan<byte> name)
    {
        if (JsonStrings.AreEqual(text.AsSpan(first), name)) return first;
        return _slots is not null && SlotOf(_slots, first, name, out _) is not 0 and var slot
            ? (int)(slot & OffsetMask) : null;
    }

    private ulong[] CreateSlots()
    {
        // The name of one more member can precede the point at which a malformed text is refused.
        var membersMax = Math.Min(text.AsSpan().Count((byte)':'), text.Length / MemberBytesMin) + 1;
        return new ulong[BitOperations.RoundUpToPowerOf2((uint)(membersMax * 3 / 2 + 1))];
    }

    private ref ulong SlotOf(ulong[] slots, int first, ReadOnlySpan<byte> name, out ulong tag)
    {
        var hash = JsonStrings.Hash(name, first);
        tag = (hash >> (2 * OffsetBits) << OffsetBits | (uint)first) << OffsetBits;
        for (; ; hash++)
        {
            ref var slot = ref slots[(int)hash & (slots.Length - 1)];
            if (slot == 0
                || ((slot & ~OffsetMask) == tag && JsonStrings.AreEqual(text.AsSpan((int)(slot & OffsetMask)), name)))
                return ref slot;
        }
    }
}
