using KvStore.Client.Internal.Keys;
using KvStore.Protocol.Wire;
using KvStore.Shared.Writes;

namespace KvStore.Client.Internal;

/// <summary>
/// Splits sorted entries into load commands, each of which writes to a single range, and sends several commands
/// concurrently.
/// </summary>
internal static class BulkLoader
{
    /// <summary>
    /// The size limit of a command. It is small, because other clients' writes may have to wait behind a command.
    /// </summary>
    private const int CommandBytesMax = 64 << 10;
    private const int BytesInFlightMax = 4 << 20, CallsInFlightMax = 1024;

    /// <summary>The field numbers of kvstore.v1 LoadRequest and PutRequest.</summary>
    private const int PutsField = 2, KeyField = 2, ValueField = 3, VersionField = 8, TtlField = 9;

    /// <param name="keyspace">The keyspace without its prefix.</param>
    /// <param name="prefix">The prefix that each key gets.</param>
    /// <param name="entries">The caller's entries.</param>
    /// <param name="fence">The fence of each write, or null.</param>
    /// <param name="cancellationToken">Cancels the load.</param>
    public static async Task RunAsync(KvKeyspace keyspace, KeyPrefix prefix, IReadOnlyList<KvLoadEntry> entries,
        KvFence? fence, CancellationToken cancellationToken)
    {
        var stored = Checked(keyspace, prefix, entries);
        var window = new SlidingWindow(HasRoom);
        for (var start = 0; start < stored.Length;)
        {
            await window.WaitForRoomAsync().ConfigureAwait(false);
            var (end, bytes) = Cut(keyspace, stored, start);
            window.Add(end == start + 1 ? stored[start].PutAsync(keyspace, fence, cancellationToken)
                : LoadAsync(keyspace, stored.AsMemory(start..end), bytes, fence, cancellationToken), bytes);
            start = end;
        }
        await window.DrainAsync().ConfigureAwait(false);
    }

    /// <summary>
    /// Loads the entries with individual puts, for implementations of the interface that have no bulk load.
    /// </summary>
    public static async Task PutEachAsync(IKvOperations keys, IReadOnlyList<KvLoadEntry> entries, KvFence? fence,
        CancellationToken cancellationToken)
    {
        RequireAscending(entries);
        var window = new SlidingWindow(HasRoom);
        foreach (var entry in entries)
        {
            await window.WaitForRoomAsync().ConfigureAwait(false);
            window.Add(entry.PutAsync(keys, fence, cancellationToken), (long)entry.Key.Length + entry.Value.Length);
        }
        await window.DrainAsync().ConfigureAwait(false);
    }

    private static bool HasRoom(int calls, long bytes) => calls < CallsInFlightMax && bytes < BytesInFlightMax;

    private static void RequireAscending(IReadOnlyList<KvLoadEntry> entries)
    {
        ArgumentNullException.ThrowIfNull(entries);
        for (var i = 1; i < entries.Count; i++)
            if (entries[i].Key.Span.SequenceCompareTo(entries[i - 1].Key.Span) <= 0)
                throw new KvInvalidArgumentException(
                    $"The key of entry {i} is not greater than the previous key. Sort the entries by key, and remove "
                    + "duplicates.");
    }

    /// <summary>
    /// Validates the entries, because a node would refuse the whole batch that contains an invalid entry, including the
    /// writes of other callers.
    /// </summary>
    private static KvLoadEntry[] Checked(KvKeyspace keyspace, KeyPrefix prefix, IReadOnlyList<KvLoadEntry> entries)
    {
        RequireAscending(entries);
        var (stored, limits) = (new KvLoadEntry[entries.Count], keyspace.Limits);
        for (var i = 0; i < stored.Length; i++)
        {
            var entry = stored[i] = entries[i] with { Key = prefix.Add(entries[i].Key) };
            keyspace.CheckKey(entry.Key);
            if (limits.ValueRefusal("value", entry.Value.Length) is { } refusal)
                throw new KvInvalidArgumentException(refusal);
            _ = TtlOf(entry);
            if (entry.Version > long.MaxValue)
                throw new KvInvalidArgumentException(
                    $"The version of entry {i} is {entry.Version}; the limit is {long.MaxValue}.");
        }
        return stored;
    }

    /// <summary>
    /// Chooses the entries of the next load command. Returns the index after its last entry, and its size in bytes. An
    /// entry whose key exceeds the ordinary key length limit gets a command of its own.
    /// </summary>
    private static (int End, int Bytes) Cut(KvKeyspace keyspace, KvLoadEntry[] entries, int start)
    {
        var map = keyspace.Client.Dispatcher.Topology.Current;
        var (end, bytes) = (start + 1, SizeOf(entries[start]));
        var range = map.Find(keyspace.Name, entries[start].Key.Span);
        for (; end < entries.Length; end++)
        {
            var (entry, previous) = (entries[end], entries[end - 1]);
            if (bytes + (long)SizeOf(entry) > CommandBytesMax
                || Math.Max(entry.Key.Length, previous.Key.Length) > SizeLimits.Ordinary.KeyBytesMax
                || !ReferenceEquals(map.Find(keyspace.Name, entry.Key.Span), range))
                break;
            bytes += SizeOf(entry);
        }
        return (end, bytes);
    }

    /// <summary>
    /// Sends load commands until all entries are applied. Several commands may be needed, because a node stops partway
    /// through a command if the range has been split or one of the puts fails.
    /// </summary>
    private static async Task LoadAsync(KvKeyspace keyspace, ReadOnlyMemory<KvLoadEntry> entries, int bytes,
        KvFence? fence, CancellationToken cancellationToken)
    {
        ReadOnlyMemory<byte> request = Serialize(entries.Span, bytes);
        while (true)
        {
            var applied = await keyspace.SendLoadAsync(entries.Span[0].Key, request, fence, cancellationToken)
                .ConfigureAwait(false);
            if (applied == entries.Length) return;
            for (var i = 0; i < applied; i++) request = request[SizeOf(entries.Span[i])..];
            entries = entries[applied..];
        }
    }

    private static byte[] Serialize(ReadOnlySpan<KvLoadEntry> entries, int bytes)
    {
        var request = GC.AllocateUninitializedArray<byte>(bytes);
        var writer = new WireWriter(request);
        foreach (ref readonly var entry in entries)
        {
            writer.Begin(PutsField, PutSizeOf(entry));
            writer.Bytes(KeyField, entry.Key.Span);
            writer.BytesUnlessEmpty(ValueField, entry.Value.Span);
            writer.Field(VersionField, entry.Version);
            writer.Field(TtlField, TtlOf(entry));
        }
        return request;
    }

    private static int SizeOf(in KvLoadEntry entry) => WireSize.Delimited(PutSizeOf(entry));

    private static int PutSizeOf(in KvLoadEntry entry) => WireSize.Delimited(entry.Key.Length)
        + WireSize.DelimitedUnlessEmpty(entry.Value.Length) + WireSize.Field(entry.Version)
        + WireSize.Field(TtlOf(entry));

    private static ulong TtlOf(in KvLoadEntry entry) => entry.TimeToLive is { } ttl ? KeyTtl.ToMilliseconds(ttl) : 0;
}
