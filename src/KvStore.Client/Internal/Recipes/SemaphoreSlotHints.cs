using KvStore.Client.Locks;

namespace KvStore.Client.Internal.Recipes;

/// <summary>
/// The state of a semaphore's slots as far as one semaphore object has observed it. It affects only the order in which
/// the slots are tried, so that concurrent callers do not race for the same slot. Thread-safe.
/// </summary>
internal sealed class SemaphoreSlotHints(int slots)
{
    private readonly Lock _gate = new();
    private readonly int _start = Ambient.Random.Next(slots);
    private readonly int[] _claims = new int[slots];

    /// <summary>
    /// For each slot, the last permit that this semaphore object held, or null if another holder has been seen since.
    /// </summary>
    private readonly KvLock?[] _permits = new KvLock?[slots];

    /// <summary>Picks the most promising slot. The caller must report the result to <see cref="Tried"/>.</summary>
    /// <param name="tried">The slots that the caller has already tried, to which the new one is added.</param>
    /// <returns>The slot, and whether it is probably free because this object has released it.</returns>
    public (int Slot, bool WasReleased) Pick(bool[] tried)
    {
        lock (_gate)
        {
            var slot = Enumerable.Range(_start, slots).Select(each => each % slots).Where(each => !tried[each])
                .MinBy(RankOf);
            var wasReleased = RankOf(slot) == 0;
            _claims[slot]++;
            tried[slot] = true;
            return (slot, wasReleased);
        }
    }

    /// <param name="slot">The slot that <see cref="Pick"/> returned.</param>
    /// <param name="permit">The slot's permit, or null if the caller did not get it.</param>
    public void Tried(int slot, KvLock? permit)
    {
        lock (_gate)
        {
            _claims[slot]--;
            if (permit is not null || _permits[slot] is { IsReleased: true }) _permits[slot] = permit;
        }
    }

    /// <summary>Records a permit that a caller has waited for.</summary>
    public void Granted(int slot, KvLock permit)
    {
        lock (_gate) _permits[slot] = permit;
    }

    /// <summary>
    /// Ranks a slot. Slots that this object has released come first, then slots of unknown state, and then slots that a
    /// local caller uses.
    /// </summary>
    private int RankOf(int slot) => _claims[slot] > 0 ? 2 : _permits[slot] switch
    {
        { IsReleased: true } => 0,
        null => 1,
        _ => 2,
    };
}
