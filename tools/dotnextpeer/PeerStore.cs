using System.Buffers;
using System.Buffers.Binary;
using System.Collections.Concurrent;
using DotNext.IO;
using DotNext.Net.Cluster.Consensus.Raft.StateMachine;
using Google.Protobuf;

namespace KvStore.DotNextPeer;

/// <summary>Keeps the values in memory. A log entry consists of the key's length, the key and the value.</summary>
internal sealed class PeerStore(DirectoryInfo location) : SimpleStateMachine(location)
{
    private readonly ConcurrentDictionary<ByteString, ByteString> _values = new();

    public static byte[] Encode(ByteString key, ByteString value)
    {
        var entry = new byte[sizeof(int) + key.Length + value.Length];
        BinaryPrimitives.WriteInt32LittleEndian(entry, key.Length);
        key.Span.CopyTo(entry.AsSpan(sizeof(int)));
        value.Span.CopyTo(entry.AsSpan(sizeof(int) + key.Length));
        return entry;
    }

    public ByteString? Find(ByteString key) => _values.GetValueOrDefault(key);

    protected override ValueTask<bool> ApplyAsync(LogEntry entry, CancellationToken token)
    {
        // Skip the entries that DotNext itself appends, which have no payload.
        if (entry.TryGetPayload(out var payload) && payload.Length > sizeof(int))
        {
            var bytes = payload.ToArray();
            var keyEnd = sizeof(int) + BinaryPrimitives.ReadInt32LittleEndian(bytes);
            _values[ByteString.CopyFrom(bytes.AsSpan(sizeof(int)..keyEnd))] =
                UnsafeByteOperations.UnsafeWrap(bytes.AsMemory(keyEnd));
        }

        return new(false);
    }

    // The benchmark never compacts its log, so there is no snapshot to write or read.
    protected override ValueTask PersistAsync(IAsyncBinaryWriter writer, CancellationToken token) =>
        throw new NotSupportedException("This store takes no snapshots.");

    protected override ValueTask RestoreAsync(FileInfo snapshotFile, CancellationToken token) =>
        throw new NotSupportedException("This store takes no snapshots.");
}
