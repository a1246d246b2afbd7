using System.Text.Unicode;
using KvStore.Shared.Wire;

namespace KvStore.StateMachine.Entries;

/// <summary>A zero-copy view of a command's serialized <c>kvstore.statemachine.Fence</c>.</summary>
internal ref struct FenceView
{
    private const uint LockTag = (1 << 3) | WireReader.LengthDelimited;
    private const uint TokenTag = (2 << 3) | WireReader.Varint;

    /// <summary>Whether the command has a fence.</summary>
    public bool IsPresent { get; private set; }
    /// <summary>The lock's name in UTF-8.</summary>
    public ReadOnlySpan<byte> Lock { get; private set; }
    public ulong Token { get; private set; }
    public uint UnknownField { get; private set; }
    public bool Malformed { get; private set; }
    /// <summary>
    /// Whether any occurrence of the name field is invalid UTF-8, even if a later occurrence replaces it. The generated
    /// parser rejects such bytes, so validation rejects them too. If they are already in a log, apply uses the last
    /// name.
    /// </summary>
    public bool HasMalformedName { get; private set; }

    /// <summary>
    /// Reads a fence and merges it into an earlier occurrence of the same field, as protobuf requires.
    /// </summary>
    public static FenceView Read(ReadOnlySpan<byte> bytes, scoped in FenceView earlier)
    {
        var view = new FenceView
        {
            IsPresent = true, Lock = earlier.Lock, Token = earlier.Token, UnknownField = earlier.UnknownField,
            HasMalformedName = earlier.HasMalformedName,
        };
        var reader = new WireReader(bytes);
        while (reader.TryReadTag(out var tag))
        {
            if (tag == LockTag)
            {
                view.Lock = reader.ReadBytes();
                view.HasMalformedName |= !Utf8.IsValid(view.Lock);
            }
            else if (tag == TokenTag) view.Token = reader.ReadVarint();
            else
            {
                if (view.UnknownField == 0) view.UnknownField = tag >> 3;
                reader.Skip(tag);
            }
        }
        view.Malformed = reader.Malformed;
        return view;
    }
}
