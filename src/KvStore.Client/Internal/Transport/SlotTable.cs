namespace KvStore.Client.Internal.Transport;

/// <summary>
/// The pending operations of one stream, indexed by their request ids. An id combines a slot index with the slot's use
/// count, so it is unique for the lifetime of the stream. If an operation is removed early, its slot stays in use until
/// the response arrives. Not thread-safe.
/// </summary>
internal sealed class SlotTable
{
    private const int SlotBits = 20;
    private const ulong SlotMask = (1UL << SlotBits) - 1;

    /// <summary>The maximum number of pending operations on one stream.</summary>
    public const int CapacityMax = 1 << SlotBits;

    private Slot[] _slots = new Slot[256];
    private readonly Stack<int> _free = new();
    private int _high;

    /// <summary>The number of slots that hold an operation.</summary>
    public int Count { get; private set; }

    /// <summary>The number of free slots.</summary>
    public int Room => _free.Count + CapacityMax - _high;

    public bool IsFull => Room == 0;

    public ulong Add(Operation operation)
    {
        if (!_free.TryPop(out var index))
        {
            index = _high++;
            if (index == _slots.Length) Array.Resize(ref _slots, index * 2);
        }
        ref var slot = ref _slots[index];
        slot.Operation = operation;
        slot.InUse = true;
        Count++;
        return (++slot.Uses << SlotBits) | (uint)index;
    }

    /// <summary>
    /// Frees the slot of a response and returns its operation, or null if the operation was removed earlier.
    /// </summary>
    /// <exception cref="FormatException">No request with this id is pending.</exception>
    public Operation? Answered(ulong id)
    {
        var index = (int)(id & SlotMask);
        if (index >= _high || !_slots[index].InUse || _slots[index].Uses != id >> SlotBits)
            throw new FormatException($"Received a result for operation {id}, which is not pending.");
        ref var slot = ref _slots[index];
        var operation = slot.Operation;
        if (operation is not null) Count--;
        slot.Operation = null;
        slot.InUse = false;
        _free.Push(index);
        return operation;
    }

    /// <summary>
    /// Removes the operations that match a predicate. Their responses are ignored if they arrive later.
    /// </summary>
    public void Take(Predicate<Operation> picked, List<Operation> taken)
    {
        for (var i = 0; i < _high && Count > 0; i++)
        {
            if (_slots[i].Operation is not { } operation || !picked(operation)) continue;
            taken.Add(operation);
            _slots[i].Operation = null;
            Count--;
        }
    }

    private struct Slot
    {
        public Operation? Operation;
        public ulong Uses;
        public bool InUse;
    }
}
