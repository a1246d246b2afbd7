using System.Text;

namespace KvStore.Protocol.Queues;

/// <summary>A stored key of a work queue.</summary>
internal sealed record QueueEntry(ReadOnlyMemory<byte> Key, ReadOnlyMemory<byte> Value, ulong ModRevision,
    ulong Version)
{
    public string KeyText => Encoding.UTF8.GetString(Key.Span);
}
