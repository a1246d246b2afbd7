using System.Buffers.Binary;
using System.Numerics;
using System.Runtime.InteropServices;

namespace KvStore.Client.Internal.Operations;

/// <summary>Makes a client's operations on one key take effect in the order of their start. Thread-safe.</summary>
/// <remarks>
/// The unfinished operations of a key form a doubly linked line. Only the first one is dispatched and retried, except
/// that consecutive reads run together. When the first write is sent, it takes the writes that wait behind it along as
/// riders. They follow it in one batch, which a node applies in order, so a hot key still needs only one consensus
/// round for many writes. A rider that needs another attempt waits for its turn again.
/// <para>A line belongs to a hash. Keys with the same hash wait for each other, but never share a batch.</para>
/// </remarks>
/// <param name="resume">Dispatches an operation whose turn has come. The flag says whether it may do so inline.</param>
/// <param name="toTicks">Converts a timeout to timestamp ticks.</param>
internal sealed class KeyOrder(Action<Operation, bool> resume, Func<TimeSpan, long> toTicks, TimeProvider time)
{
    private readonly Lock _gate = new();
    private readonly Dictionary<uint, Operation?> _lastOfLine = [];
    private int _waiting;
    private ScanSchedule _scans;

    /// <summary>Returns true if the caller must dispatch the operation. Otherwise, the line takes ownership.</summary>
    public bool TryEnter(Operation operation)
    {
        operation.Order = this;
        operation.Line = HashOf(operation.Key.Span, HashOf(MemoryMarshal.AsBytes(operation.Keyspace.AsSpan()), 1));
        lock (_gate)
        {
            ref var last = ref CollectionsMarshal.GetValueRefOrAddDefault(_lastOfLine, operation.Line, out _);
            operation.Earlier = last;
            last?.Later = operation;
            last = operation;
            return RunOrWait(operation);
        }
    }

    /// <summary>Like <see cref="TryEnter"/>, for a rider that has kept its place and needs another attempt.</summary>
    public bool TryRetry(Operation rider)
    {
        lock (_gate) return RunOrWait(rider);
    }

    /// <summary>Moves the operations that can follow the first write of a line in its batch to a list.</summary>
    /// <param name="first">A write that is about to be sent, with its route and session.</param>
    /// <param name="limits">What the batch can take.</param>
    /// <param name="riders">Receives the operations, which the caller then owns.</param>
    public void TakeRiders(Operation first, RiderLimits limits, List<Operation> riders)
    {
        // A missed operation only waits for the next batch, so the check needs no lock.
        if (Volatile.Read(ref first.Later) is null) return;
        lock (_gate)
        {
            for (var next = first.Later; next is { Place: LinePlace.Waiting } && limits.TryAdd(next); next = next.Later)
            {
                RestartTimeout(next, first.LineAdvancedAt);
                next.Place = LinePlace.Taken;
                _waiting--;
                riders.Add(next);
            }
        }
    }

    /// <summary>Removes a finished operation, and resumes those that were waiting only for it.</summary>
    /// <param name="operation">The operation.</param>
    /// <param name="mayDispatch">False if the caller may hold the lock of a sender.</param>
    public void Leave(Operation operation, bool mayDispatch)
    {
        List<Operation>? resumed = null;
        lock (_gate)
        {
            var (earlier, later) = (operation.Earlier, operation.Later);
            earlier?.Later = later;
            if (later is not null) later.Earlier = earlier;
            else if (earlier is not null) _lastOfLine[operation.Line] = earlier;
            else _lastOfLine.Remove(operation.Line);
            operation.Order = null;
            operation.Earlier = operation.Later = null;

            var advancedAt = Math.Max(operation.LineAdvancedAt, operation.BulkAnsweredAt);
            later?.LineAdvancedAt = Math.Max(later.LineAdvancedAt, advancedAt);

            for (var next = later; next is { Place: LinePlace.Waiting } && MayRun(next); next = next.Later)
            {
                RestartTimeout(next, later!.LineAdvancedAt);
                next.Place = LinePlace.Running;
                _waiting--;
                (resumed ??= []).Add(next);
            }
        }
        if (resumed is null) return;
        foreach (var next in resumed) resume(next, mayDispatch);
    }

    /// <summary>Takes the waiting operations that have expired or were cancelled. Returns whether any remain.</summary>
    public bool TakeExpired(long now, List<Operation> expired)
    {
        lock (_gate)
        {
            if (_waiting == 0) return false;
            if (!_scans.TryBegin(now, _waiting + _lastOfLine.Count, time)) return true;
            foreach (var last in _lastOfLine.Values)
            {
                var first = last!;
                while (first.Earlier is { } earlier) first = earlier;
                for (var each = first; each is not null; each = each.Later)
                {
                    if (each.Place != LinePlace.Waiting) continue;
                    RestartTimeout(each, first.LineAdvancedAt);
                    if (each.Deadline > now && !each.IsClaimed) continue;
                    // The error of the operation that has held up the line also explains this timeout.
                    each.LastFailure ??= first.LastFailure;
                    each.Place = LinePlace.Taken;
                    _waiting--;
                    expired.Add(each);
                }
            }
            return _waiting > 0;
        }
    }

    private static bool MayRun(Operation operation) => operation.Earlier is not { } earlier
        || (!operation.IsWrite && earlier is { IsWrite: false, Place: LinePlace.Running });

    /// <summary>Unlike that of <see cref="HashCode"/>, this hash lets a simulation repeat itself exactly.</summary>
    private static uint HashOf(ReadOnlySpan<byte> key, uint hash)
    {
        for (; key.Length >= sizeof(ulong); key = key[sizeof(ulong)..])
            hash = BitOperations.Crc32C(hash, BinaryPrimitives.ReadUInt64LittleEndian(key));
        foreach (var each in key) hash = BitOperations.Crc32C(hash, each);
        return hash;
    }

    /// <summary>
    /// In a bulk load, the timeout of a waiting operation counts from the latest result in its line. The operation
    /// therefore outlasts a slow queue, but still expires if the node is unresponsive.
    /// </summary>
    private void RestartTimeout(Operation waiting, long advancedAt)
    {
        if (advancedAt != 0) waiting.Deadline = Math.Max(waiting.Deadline, advancedAt + toTicks(waiting.Timeout));
    }

    private bool RunOrWait(Operation operation)
    {
        var runs = MayRun(operation);
        operation.Place = runs ? LinePlace.Running : LinePlace.Waiting;
        if (!runs) _waiting++;
        return runs;
    }
}

/// <summary>The state of an operation in the line of its key.</summary>
internal enum LinePlace
{
    /// <summary>It may be dispatched. An operation that is in no line is always in this state.</summary>
    Running,
    /// <summary>The line owns it.</summary>
    Waiting,
    /// <summary>It is a rider, or is about to fail.</summary>
    Taken,
}
