using KvStore.Storage.Engine;
using KvStore.Storage.Engine.LogFiles;

namespace KvStore.Node.Tests.Cluster;

/// <summary>Forwards every call, so that a test overrides only the calls that it changes.</summary>
internal abstract class ForwardingRecordStore(IRecordStore inner) : IRecordStore
{
    public byte[]? RecoveredState => inner.RecoveredState;
    public LogCompressor? Compressor => inner.Compressor;
    public long LogStart => inner.LogStart;
    public long LogEnd => inner.LogEnd;
    public virtual long LogBytes => inner.LogBytes;

    public virtual void ScanRecovered(RecordScan onRecord) => inner.ScanRecovered(onRecord);
    public void Append(in RecordId id, ReadOnlySpan<byte> record) => inner.Append(id, record);
    public virtual bool TryRead(in RecordId id, out byte[] record) => inner.TryRead(id, out record);
    public virtual ValueTask<byte[]?> ReadAsync(RecordId id) => inner.ReadAsync(id);
    public virtual void ReadMany(ReadOnlySpan<RecordId> ids, Span<byte[]?> records) => inner.ReadMany(ids, records);
    public virtual ReclaimStep? Reclaim(long until, IsLive isLive) => inner.Reclaim(until, isLive);
    public virtual void Dispose() => inner.Dispose();

    public virtual ValueTask ReadManyAsync(ReadOnlyMemory<RecordId> ids, Memory<byte[]?> records) =>
        inner.ReadManyAsync(ids, records);

    public virtual bool BeginCheckpoint(ReadOnlyMemory<byte> state, Action<Exception?> completed) =>
        inner.BeginCheckpoint(state, completed);
}
