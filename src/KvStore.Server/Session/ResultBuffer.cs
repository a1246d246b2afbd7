using Google.Protobuf;
using KvStore.Node;
using KvStore.Protocol.V1;
using KvStore.Protocol.Wire;
using KvStore.Server.Requests;
using KvStore.StateMachine.Commands;
using KvStore.Storage;
using KvStore.Storage.Engine;

namespace KvStore.Server.Session;

/// <summary>
/// Serialized <see cref="OperationResult"/>s, encoded as field 1 of a <see cref="SessionResponse"/>. Put and get
/// results are written without allocating. Buffers can be concatenated into one response. The memory is pooled and must
/// be returned with <see cref="Release"/>.
/// </summary>
internal sealed class ResultBuffer
{
    private byte[] _bytes;
    private int _length;

    public ResultBuffer(int capacity) => _bytes = BufferPool.Rent(capacity);

    public ReadOnlySpan<byte> Written => _bytes.AsSpan(0, _length);
    public int Length => _length;

    public void Release()
    {
        BufferPool.Return(_bytes);
        _bytes = [];
    }

    public void Put(ulong id, Revision revision)
    {
        // OperationResult { id = 1, put = 4 { revision = 2 } }
        var put = 1 + WireSize.Varint(revision.Value);
        var to = Begin(id, WireSize.Delimited(put));
        to.Begin(OperationResult.PutFieldNumber, put);
        to.FieldEvenIfZero(2, revision.Value);
        _length += to.Length;
    }

    public void Get(ulong id, bool found, in KvStore.Storage.Engine.KeyValue value, ulong ttlMilliseconds = 0,
        Revision revision = default, bool isContended = false)
    {
        // OperationResult { id = 1, get = 3 { header = 1 { revision = 3 }, kv = 2 {
        //     value = 2, create = 3, mod = 4, version = 5, lease = 6, ttl_ms = 7 }, contended = 3 } }
        var kv = found
            ? WireSize.Delimited(value.Value.Length) + WireSize.Field(value.Create.Value)
                + WireSize.Field(value.Modified.Value) + WireSize.Field(value.Version) + WireSize.Field(value.Lease)
                + WireSize.Field(ttlMilliseconds)
            : 0;
        var header = WireSize.Field(revision.Value);
        var get = (header > 0 ? WireSize.Delimited(header) : 0) + (found ? WireSize.Delimited(kv) : 0);
        if (isContended) get += WireSize.Field(1);
        var to = Begin(id, WireSize.Delimited(get));
        to.Begin(OperationResult.GetFieldNumber, get);
        if (header > 0)
        {
            to.Begin(1, header);
            to.Field(3, revision.Value);
        }
        if (found)
        {
            to.Begin(2, kv);
            to.Bytes(2, value.Value.Span);
            to.Field(3, value.Create.Value);
            to.Field(4, value.Modified.Value);
            to.Field(5, value.Version);
            to.Field(6, value.Lease);
            to.Field(7, ttlMilliseconds);
        }
        if (isContended) to.Field(GetResponse.ContendedFieldNumber, 1);

        _length += to.Length;
    }

    /// <summary>Writes a result of any kind by serializing its message object.</summary>
    public void Write(OperationResult result)
    {
        var size = result.CalculateSize();
        Reserve(WireSize.Delimited(size));
        var to = new WireWriter(_bytes.AsSpan(_length));
        to.Begin(1, size);
        _length += to.Length;
        result.WriteTo(_bytes.AsSpan(_length, size));
        _length += size;
    }

    public void Error(ulong id, NodeError error) =>
        Write(new OperationResult { Id = id, Error = Errors.ToProto(error) });

    /// <summary>Writes the result of a write operation of the given kind.</summary>
    public void Command(ulong id, OperationKind kind, in CommandResult result)
    {
        if (result.Status == CommandStatus.Ok && kind == OperationKind.Put) Put(id, result.Revision);
        else Write(CommandResponses.ToOperationResult(id, kind, result));
    }

    /// <summary>
    /// Writes the tag, length and id of a result, and reserves <paramref name="size"/> bytes for its other fields.
    /// </summary>
    private WireWriter Begin(ulong id, int size)
    {
        size += WireSize.Field(id);
        Reserve(WireSize.Delimited(size));
        var to = new WireWriter(_bytes.AsSpan(_length));
        to.Begin(1, size);
        to.Field(1, id);
        return to;
    }

    private void Reserve(int count)
    {
        if (_bytes.Length - _length >= count) return;
        var larger = BufferPool.Rent(Math.Max(_bytes.Length * 2, _length + count));
        _bytes.AsSpan(0, _length).CopyTo(larger);
        BufferPool.Return(_bytes);
        _bytes = larger;
    }
}
