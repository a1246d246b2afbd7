using KvStore.Raft;
using KvStore.Shared.Wire;
using KvStore.StateMachine.Ranges;
using KvStore.StateMachine.Sessions;

namespace KvStore.StateMachine.Entries;

/// <summary>
/// A zero-copy view of the header fields of a serialized <c>kvstore.statemachine.RangeCommands</c>, or of a
/// <c>kvstore.v1.Batch</c>, which has the same wire format. <see cref="Commands"/> enumerates its commands.
/// </summary>
internal ref struct RangeCommandsView
{
    private const uint RouteTag = (1 << 3) | WireReader.LengthDelimited;
    private const uint SessionGroupTag = (2 << 3) | WireReader.Varint;
    private const uint SessionIndexTag = (3 << 3) | WireReader.Varint;
    private const uint LowestAwaitedTag = (4 << 3) | WireReader.Varint;
    private const uint CommandTag = (5 << 3) | WireReader.LengthDelimited;
    private const uint TimeoutTag = (6 << 3) | WireReader.Varint;
    private const uint RangeIdTag = (1 << 3) | WireReader.Varint;
    private const uint EpochTag = (2 << 3) | WireReader.Varint;

    private ReadOnlySpan<byte> _bytes;

    public RangeRoute Route { get; private set; }
    /// <summary>The client session. Its index is 0 if the batch has no session.</summary>
    public SessionId Session { get; private set; }
    public ulong LowestAwaited { get; private set; }
    public int Count { get; private set; }
    /// <summary>The number of the first unknown field, or 0 if there is none.</summary>
    public uint UnknownField { get; private set; }
    /// <summary>Whether the header fields are malformed. A command can be malformed even if this is false.</summary>
    public bool Malformed { get; private set; }

    public static RangeCommandsView Read(ReadOnlySpan<byte> bytes)
    {
        var view = new RangeCommandsView { _bytes = bytes };
        ulong sessionGroup = 0, sessionIndex = 0;
        var reader = new WireReader(bytes);
        while (reader.TryReadTag(out var tag))
        {
            switch (tag)
            {
                case RouteTag: view.ReadRoute(reader.ReadBytes()); break;
                case SessionGroupTag: sessionGroup = reader.ReadVarint(); break;
                case SessionIndexTag: sessionIndex = reader.ReadVarint(); break;
                case LowestAwaitedTag: view.LowestAwaited = reader.ReadVarint(); break;
                case CommandTag:
                    reader.ReadBytes();
                    view.Count++;
                    break;
                case TimeoutTag: reader.ReadVarint(); break; // only the receiving node uses the timeout
                default:
                    view.NoteUnknown(tag);
                    reader.Skip(tag);
                    break;
            }
        }
        view.Session = new SessionId(new GroupId(sessionGroup), sessionIndex);
        view.Malformed |= reader.Malformed;
        return view;
    }

    /// <summary>
    /// Returns the range to which a serialized batch is addressed, without parsing the whole batch. Only the first
    /// occurrence of the route field is read, so the result may be wrong if the field is repeated.
    /// </summary>
    public static RangeId RangeOf(ReadOnlySpan<byte> bytes)
    {
        var view = new RangeCommandsView();
        var routes = new RepeatedFieldEnumerator(bytes, RouteTag);
        if (routes.MoveNext()) view.ReadRoute(routes.Current);
        return view.Route.Range;
    }

    public readonly CommandEnumerator Commands => new(CommandBytes);

    /// <summary>The serialized commands. Valid only if the header is not malformed.</summary>
    public readonly RepeatedFieldEnumerator CommandBytes => CommandBytesOf(_bytes);

    /// <summary>Enumerates the serialized commands of a batch without parsing its header.</summary>
    public static RepeatedFieldEnumerator CommandBytesOf(ReadOnlySpan<byte> bytes) => new(bytes, CommandTag);

    private void ReadRoute(ReadOnlySpan<byte> route)
    {
        var (range, epoch) = (Route.Range.Value, Route.Epoch);
        var reader = new WireReader(route);
        while (reader.TryReadTag(out var tag))
        {
            switch (tag)
            {
                case RangeIdTag: range = reader.ReadVarint(); break;
                case EpochTag: epoch = reader.ReadVarint(); break;
                default:
                    NoteUnknown(tag);
                    reader.Skip(tag);
                    break;
            }
        }
        Route = new RangeRoute(new RangeId(range), epoch);
        Malformed |= reader.Malformed;
    }

    private void NoteUnknown(uint tag)
    {
        if (UnknownField == 0) UnknownField = tag >> 3;
    }

    /// <summary>Enumerates the commands in order. Valid only if the header is not malformed.</summary>
    public ref struct CommandEnumerator(RepeatedFieldEnumerator parts)
    {
        private RepeatedFieldEnumerator _parts = parts;

        public CommandView Current { get; private set; }

        public readonly CommandEnumerator GetEnumerator() => this;

        public bool MoveNext()
        {
            if (!_parts.MoveNext()) return false;
            Current = CommandView.Read(_parts.Current);
            return true;
        }
    }
}
