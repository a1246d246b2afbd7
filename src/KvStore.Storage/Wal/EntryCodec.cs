using KvStore.Raft;

namespace KvStore.Storage.Wal;

/// <summary>
/// Encodes one entry of an Entries record: checksum, length, term, kind and payload. The checksum also covers the group
/// and the index, so a read from the wrong location is detected.
/// </summary>
internal static class EntryCodec
{
    public static int BytesOf(Entry entry) => WalFormat.EntryHeaderBytes + entry.Payload.Length;

    public static void Write(Span<byte> at, GroupId group, Entry entry, uint seed)
    {
        ReadOnlySpan<byte> payload = entry.Payload.Span;
        WalFormat.Put32(at[4..], (uint)payload.Length);
        WalFormat.Put64(at[8..], entry.Term.Value);
        WalFormat.Put32(at[16..], (byte)entry.Kind);
        payload.CopyTo(at[WalFormat.EntryHeaderBytes..]);
        WalFormat.Put32(at, Checksum(at, payload.Length, group, entry.Index, seed));
    }

    /// <summary>
    /// Returns the size of the entry at the start of the span, or 0 if the entry does not fit into the span.
    /// </summary>
    public static int Measure(ReadOnlySpan<byte> at)
    {
        if (at.Length < WalFormat.EntryHeaderBytes) return 0;
        uint payload = WalFormat.Get32(at[4..]);
        return payload <= at.Length - WalFormat.EntryHeaderBytes ? WalFormat.EntryHeaderBytes + (int)payload : 0;
    }

    public static Term TermOf(ReadOnlySpan<byte> at) => new(WalFormat.Get64(at[8..]));
    public static EntryKind KindOf(ReadOnlySpan<byte> at) => (EntryKind)at[16];

    /// <summary>Returns null if the bytes are corrupt or belong to another entry.</summary>
    public static Entry? TryRead(ReadOnlySpan<byte> at, GroupId group, LogIndex index, uint seed)
    {
        int bytes = Measure(at);
        if (bytes == 0) return null;
        int payload = bytes - WalFormat.EntryHeaderBytes;
        if (WalFormat.Get32(at) != Checksum(at, payload, group, index, seed)) return null;
        return new Entry(TermOf(at), index, KindOf(at), at.Slice(WalFormat.EntryHeaderBytes, payload).ToArray());
    }

    private static uint Checksum(ReadOnlySpan<byte> at, int payload, GroupId group, LogIndex index, uint seed) =>
        Crc32C.Append(Crc32C.Append(Crc32C.Append(seed, group.Value), index.Value),
            at[4..(WalFormat.EntryHeaderBytes + payload)]);
}
