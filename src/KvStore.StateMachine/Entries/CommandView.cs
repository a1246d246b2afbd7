using System.Buffers;
using KvStore.Shared.Wire;
using KvStore.StateMachine.Expiry;

namespace KvStore.StateMachine.Entries;

/// <summary>
/// A zero-copy view of a serialized <c>kvstore.statemachine.Command</c>. The spans point into the entry's bytes.
/// </summary>
internal ref struct CommandView
{
    private const uint IdTag = (1 << 3) | WireReader.Varint;
    private const uint PutTag = (3 << 3) | WireReader.LengthDelimited;
    private const uint DeleteTag = (4 << 3) | WireReader.LengthDelimited;
    private const uint CompareAndSwapTag = (5 << 3) | WireReader.LengthDelimited;
    private const uint IncrementTag = (6 << 3) | WireReader.LengthDelimited;
    private const uint TransactionTag = (10 << 3) | WireReader.LengthDelimited;
    private const uint LoadTag = (12 << 3) | WireReader.LengthDelimited;
    private const uint SequenceTag = (9 << 3) | WireReader.Varint;
    private const uint FenceTag = (11 << 3) | WireReader.LengthDelimited;

    public const uint LoadPutsTag = (2 << 3) | WireReader.LengthDelimited;
    private const uint KeyTag = (2 << 3) | WireReader.LengthDelimited;
    private const uint PutValueTag = (3 << 3) | WireReader.LengthDelimited;
    private const uint PutLeaseTag = (6 << 3) | WireReader.Varint;
    private const uint PutVersionTag = (8 << 3) | WireReader.Varint;
    private const uint ExpectedTag = (3 << 3) | WireReader.LengthDelimited;
    private const uint NewValueTag = (4 << 3) | WireReader.LengthDelimited;
    private const uint ExpectedModRevisionTag = (7 << 3) | WireReader.Varint;
    private const uint DeltaTag = (3 << 3) | WireReader.Varint;
    private const uint TtlTag = (9 << 3) | WireReader.Varint;
    private const uint KeepTtlTag = (10 << 3) | WireReader.Varint;

    public CommandKind Kind { get; private set; }
    public ulong Sequence { get; private set; }
    /// <summary>The command's key. For a Load, this is the key of its first put.</summary>
    public ReadOnlySpan<byte> Key { get; private set; }
    /// <summary>
    /// The value that a Put or CompareAndSwap stores. For a Load, this is the whole serialized message.
    /// </summary>
    public ReadOnlySpan<byte> Value { get; private set; }
    /// <summary>Whether the command has a value. A CompareAndSwap without a new value deletes the key.</summary>
    public bool HasValue { get; private set; }
    public ReadOnlySpan<byte> Expected { get; private set; }
    public bool HasExpected { get; private set; }
    public ulong ExpectedModRevision { get; private set; }
    public bool HasExpectedModRevision { get; private set; }
    public long Delta { get; private set; }
    /// <summary>The lease of a Put, or 0 for none.</summary>
    public ulong Lease { get; private set; }
    /// <summary>The version that a Put gives its key, or 0 to increment the version as usual.</summary>
    public ulong Version { get; private set; }
    /// <summary>The TTL fields of a Put, CompareAndSwap or Increment.</summary>
    public TtlRequest Ttl { get; private set; }
    /// <summary>The serialized <c>kvstore.statemachine.Transaction</c>, which is parsed separately.</summary>
    public ReadOnlySpan<byte> Transaction { get; private set; }
    /// <summary>The serialized puts of a Load, which <see cref="ReadPut"/> parses. Empty for other commands.</summary>
    public readonly RepeatedFieldEnumerator Puts => new(Kind == CommandKind.Load ? Value : default, LoadPutsTag);
    public FenceView Fence { get; private set; }

    /// <summary>The number of the first unknown field of the Command message, or 0 if there is none.</summary>
    public uint UnknownField { get; private set; }
    /// <summary>
    /// The number of the first unknown field of a nested message, such as Put, or 0 if there is none.
    /// </summary>
    public uint UnknownBodyField { get; private set; }
    public bool Malformed { get; private set; }

    public static CommandView Read(ReadOnlySpan<byte> bytes)
    {
        var view = new CommandView();
        var reader = new WireReader(bytes);
        ArrayBufferWriter<byte>? merged = null;
        while (reader.TryReadTag(out var tag))
        {
            switch (tag)
            {
                case PutTag or DeleteTag or CompareAndSwapTag or IncrementTag:
                    view.ReadBody((CommandKind)(tag >> 3), reader.ReadBytes());
                    break;
                case TransactionTag:
                    view.ReadTransaction(reader.ReadBytes(), ref merged);
                    break;
                case LoadTag:
                    view.ReadLoad(reader.ReadBytes());
                    break;
                case FenceTag:
                    view.ReadFence(reader.ReadBytes());
                    break;
                case SequenceTag:
                    view.Sequence = reader.ReadVarint();
                    break;
                case IdTag: // the caller's id for the operation, which does not affect the state
                    reader.ReadVarint();
                    break;
                default:
                    if (view.UnknownField == 0) view.UnknownField = tag >> 3;
                    reader.Skip(tag);
                    break;
            }
        }
        view.Malformed |= reader.Malformed;
        return view;
    }

    /// <summary>Reads one of the <see cref="Puts"/> as a command of its own.</summary>
    public static CommandView ReadPut(ReadOnlySpan<byte> put)
    {
        var view = new CommandView();
        view.ReadBody(CommandKind.Put, put);
        return view;
    }

    /// <summary>
    /// Reads only the key of a command, if it has one. If the command is malformed or repeats its key field, the result
    /// may be any part of its bytes.
    /// </summary>
    public static ReadOnlySpan<byte> KeyOf(ReadOnlySpan<byte> command)
    {
        var reader = new WireReader(command);
        while (reader.TryReadTag(out var tag))
        {
            if (tag is not (PutTag or DeleteTag or CompareAndSwapTag or IncrementTag))
            {
                reader.Skip(tag);
                continue;
            }
            var body = new WireReader(reader.ReadBytes());
            while (body.TryReadTag(out var field))
            {
                if (field == KeyTag) return body.ReadBytes();
                body.Skip(field);
            }
        }
        return default;
    }

    /// <summary>Returns the <see cref="Kind"/> without parsing the command's nested message.</summary>
    public static CommandKind KindOf(ReadOnlySpan<byte> command)
    {
        var kind = CommandKind.None;
        var reader = new WireReader(command);
        while (reader.TryReadTag(out var tag))
        {
            if (tag is PutTag or DeleteTag or CompareAndSwapTag or IncrementTag or TransactionTag or LoadTag)
                kind = (CommandKind)(tag >> 3);
            reader.Skip(tag);
        }
        return kind;
    }

    /// <summary>
    /// Reads one occurrence of the transaction field. Repeated occurrences are concatenated, because parsing the
    /// concatenated bytes merges them as protobuf requires.
    /// </summary>
    private void ReadTransaction(ReadOnlySpan<byte> bytes, scoped ref ArrayBufferWriter<byte>? merged)
    {
        BeginBody(CommandKind.Transaction);
        if (Transaction.IsEmpty)
        {
            merged = null;
            Transaction = bytes;
            return;
        }
        if (merged is null) (merged = new ArrayBufferWriter<byte>()).Write(Transaction);
        merged.Write(bytes);
        Transaction = merged.WrittenSpan;
    }

    private void ReadLoad(ReadOnlySpan<byte> bytes)
    {
        BeginBody(CommandKind.Load);
        Value = bytes;
        var puts = Puts;
        if (puts.MoveNext()) Key = ReadPut(puts.Current).Key;
    }

    private void ReadFence(ReadOnlySpan<byte> bytes)
    {
        var fence = FenceView.Read(bytes, Fence);
        Malformed |= fence.Malformed;
        if (UnknownBodyField == 0) UnknownBodyField = fence.UnknownField;
        Fence = fence;
    }

    private void BeginBody(CommandKind kind)
    {
        // Treat a command as malformed if it combines a load with another member of the oneof. Earlier releases skip
        // the load as an unknown field, so they would apply the other members instead.
        Malformed |= Kind != CommandKind.None && (Kind == CommandKind.Load || kind == CommandKind.Load);
        if (Kind != kind && Kind != CommandKind.None)
            this = new CommandView
            {
                Sequence = Sequence, Fence = Fence, UnknownField = UnknownField, UnknownBodyField = UnknownBodyField,
                Malformed = Malformed,
            };
        Kind = kind;
    }

    /// <summary>
    /// Follows the protobuf rules: the last member of a oneof wins, and repeated occurrences of the same member are
    /// merged.
    /// </summary>
    private void ReadBody(CommandKind kind, ReadOnlySpan<byte> bytes)
    {
        BeginBody(kind);
        var reader = new WireReader(bytes);
        while (reader.TryReadTag(out var tag))
        {
            if (tag == KeyTag) Key = reader.ReadBytes();
            else if (!TryReadField(tag, ref reader))
            {
                if (UnknownBodyField == 0) UnknownBodyField = tag >> 3;
                reader.Skip(tag);
            }
        }
        Malformed |= reader.Malformed;
    }

    private bool TryReadField(uint tag, ref WireReader reader)
    {
        switch (Kind, tag)
        {
            case (CommandKind.Put, PutValueTag):
            case (CommandKind.CompareAndSwap, NewValueTag):
                Value = reader.ReadBytes();
                HasValue = true;
                return true;
            case (CommandKind.Put, PutLeaseTag):
                Lease = reader.ReadVarint();
                return true;
            case (CommandKind.Put, PutVersionTag):
                Version = reader.ReadVarint();
                return true;
            case (CommandKind.CompareAndSwap, ExpectedTag):
                Expected = reader.ReadBytes();
                HasExpected = true;
                return true;
            case (CommandKind.CompareAndSwap, ExpectedModRevisionTag):
                ExpectedModRevision = reader.ReadVarint();
                HasExpectedModRevision = true;
                return true;
            case (CommandKind.Increment, DeltaTag):
                Delta = reader.ReadZigZag();
                return true;
            case (not CommandKind.Delete, TtlTag):
                Ttl = Ttl with { Milliseconds = reader.ReadVarint() };
                return true;
            case (not CommandKind.Delete, KeepTtlTag):
                Ttl = Ttl with { Keep = reader.ReadVarint() != 0 };
                return true;
            default:
                return false;
        }
    }
}
