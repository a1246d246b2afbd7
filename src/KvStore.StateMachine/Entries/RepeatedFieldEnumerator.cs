using KvStore.Shared.Wire;

namespace KvStore.StateMachine.Entries;

/// <summary>
/// Enumerates the serialized messages of one repeated protobuf field, in order and without copying. The enumeration
/// stops early at malformed bytes.
/// </summary>
internal ref struct RepeatedFieldEnumerator(ReadOnlySpan<byte> bytes, uint wanted)
{
    private WireReader _reader = new(bytes);
    private readonly uint _wanted = wanted;

    public ReadOnlySpan<byte> Current { get; private set; }

    public readonly RepeatedFieldEnumerator GetEnumerator() => this;

    public bool MoveNext()
    {
        while (_reader.TryReadTag(out var tag))
        {
            if (tag == _wanted)
            {
                Current = _reader.ReadBytes();
                return true;
            }
            _reader.Skip(tag);
        }
        return false;
    }
}
