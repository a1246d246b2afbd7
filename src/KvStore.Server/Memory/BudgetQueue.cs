using KvStore.Node.Memory;

namespace KvStore.Server.Memory;

/// <summary>
/// The portion of the <see cref="MemoryBudget"/> for one kind of message. It tracks the reservations that use this
/// memory or wait for it. The budget's lock guards all changes.
/// </summary>
internal sealed class BudgetQueue(long bytesMax, MemoryPressure pressure)
{
    private long _usedBytes;

    public long BytesMax => bytesMax;

    public long BytesMaxNow => pressure.Level >= MemoryLevel.NearlyFull ? bytesMax / 4 : bytesMax;

    public long UsedBytes => Volatile.Read(ref _usedBytes);

    /// <summary>
    /// Whether the reservations exceed the queue's limit by more than an eighth. The margin keeps a queue that is
    /// merely full from delaying writes.
    /// </summary>
    public bool IsOverdrawn => UsedBytes > bytesMax + bytesMax / 8;

    /// <summary>Whether a reservation has lacked room since the last check for overdue reservations.</summary>
    public bool IsContended { get; set; }

    public HashSet<Reservation> Holders { get; } = [];

    public LinkedList<Waiter> Waiters { get; } = [];

    public bool HasRoom(Reservation reservation, long bytes)
    {
        var others = UsedBytes - (reservation.Queue == this ? reservation.Bytes * reservation.Copies : 0);
        return others == 0 || others + bytes * reservation.Copies <= BytesMaxNow;
    }

    public void Add(Reservation reservation)
    {
        Holders.Add(reservation);
        reservation.Call.Held.Add(reservation);
        reservation.Queue = this;
        Volatile.Write(ref _usedBytes, _usedBytes + reservation.Bytes * reservation.Copies);
    }

    public void Remove(Reservation reservation)
    {
        Holders.Remove(reservation);
        reservation.Call.Held.Remove(reservation);
        reservation.Queue = null;
        Volatile.Write(ref _usedBytes, _usedBytes - reservation.Bytes * reservation.Copies);
    }

    internal sealed record Waiter(Reservation Reservation, long Bytes, TaskCompletionSource Granted);
}
