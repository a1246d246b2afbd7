using System.Diagnostics;
using System.Text;
using KvStore.Protocol.V1;
using KvStore.Server.Batches;
using KvStore.Shared.Wire;

namespace KvStore.Server.Telemetry;

/// <summary>The callers' trace contexts in a session request, by operation id.</summary>
internal sealed class SessionTraces
{
    private const uint TracesTag = SessionRequest.TracesFieldNumber << 3 | WireReader.LengthDelimited;
    private readonly Dictionary<ulong, ActivityContext> _callers = [];

    /// <exception cref="InvalidDataException">The request is not well-formed protobuf.</exception>
    public static SessionTraces Read(ReadOnlySpan<byte> request)
    {
        var traces = new SessionTraces();
        var reader = new WireReader(request);
        while (reader.TryReadTag(out var tag))
        {
            if (tag == TracesTag) traces.Add(reader.ReadBytes());
            else reader.Skip(tag);
        }

        SessionWire.Require(!reader.Malformed);
        return traces;
    }

    /// <summary>Returns the operation's parent span, or the default value if the request has none for it.</summary>
    public ActivityContext CallerOf(ulong operation) => _callers.GetValueOrDefault(operation);

    private void Add(ReadOnlySpan<byte> entry)
    {
        var (operation, parent, state) = (0UL, "", "");
        var reader = new WireReader(entry);
        while (reader.TryReadTag(out var tag))
        {
            switch (tag)
            {
                case OperationTrace.IdFieldNumber << 3 | WireReader.Varint: operation = reader.ReadVarint(); break;
                case OperationTrace.TraceparentFieldNumber << 3 | WireReader.LengthDelimited:
                    parent = Encoding.UTF8.GetString(reader.ReadBytes()); break;
                case OperationTrace.TracestateFieldNumber << 3 | WireReader.LengthDelimited:
                    state = Encoding.UTF8.GetString(reader.ReadBytes()); break;
                default: reader.Skip(tag); break;
            }
        }

        SessionWire.Require(!reader.Malformed);
        if (ActivityContext.TryParse(parent, state.Length == 0 ? null : state, isRemote: true, out var caller))
            _callers[operation] = caller;
    }
}
