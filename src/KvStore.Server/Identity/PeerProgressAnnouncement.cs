using Google.Protobuf;
using KvStore.Node.Peer;

namespace KvStore.Server.Identity;

/// <summary>
/// The progress that another node has announced during one run, which lasts from one start of that node to the next.
/// If the threads of two connections update it at once, it may keep the older value, which is still true.
/// </summary>
internal sealed class PeerProgressAnnouncement(ByteString incarnation, ulong run, ulong process)
{
    private ulong _walBatch;
    private ulong _lastReplica;

    public ByteString Incarnation => incarnation;

    public ulong Process => process;

    public ulong WalBatch => Volatile.Read(ref _walBatch);

    public ulong LastReplica => Volatile.Read(ref _lastReplica);

    /// <summary>
    /// Keeps the maximum, because frames from different threads of the sender may arrive out of order.
    /// </summary>
    public void Advance(ulong walBatch, ulong lastReplica)
    {
        if (lastReplica > _lastReplica) Volatile.Write(ref _lastReplica, lastReplica);
        if (walBatch > _walBatch) Volatile.Write(ref _walBatch, walBatch);
    }

    public RunProgress ToProgress() => new()
    {
        Incarnation = incarnation, Run = run, ProcessId = process, WalBatch = WalBatch, LastReplicaId = LastReplica,
    };
}
