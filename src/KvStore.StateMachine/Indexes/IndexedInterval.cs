using Google.Protobuf;
using KvStore.Storage.Engine;

namespace KvStore.StateMachine.Indexes;

/// <summary>An interval of one range in which all keys lie under the prefixes of the same indexes.</summary>
internal readonly record struct IndexedInterval(RangeId Range, ByteString Start, ByteString End)
{
    public KeyBounds Keys => new(Start.Memory, End.Memory);
}
