using KvStore.StateMachine.Refusals;

namespace KvStore.StateMachine.Expiry;

/// <summary>The TTL that a write requests for its key. The default value clears the TTL.</summary>
/// <param name="Milliseconds">The new TTL; 0 for none.</param>
/// <param name="Keep">Whether an existing deadline takes precedence over <paramref name="Milliseconds"/>.</param>
internal readonly record struct TtlRequest(ulong Milliseconds, bool Keep)
{
    public bool IsPresent => Milliseconds != 0 || Keep;

    /// <summary>Why a write with this request is invalid, beginning with the field's name; null if valid.</summary>
    public Refusal? Refusal(ulong lease) =>
        Milliseconds > KeyTtl.MillisecondsMax
            ? new(RefusalCode.TtlTooLong, Milliseconds, KeyTtl.MillisecondsMax)
        : IsPresent && lease != 0 ? new(RefusalCode.LeaseWithTtl)
        : null;

    /// <summary>The key's deadline after the write; 0 for none.</summary>
    /// <param name="before">The key's deadline before the write; 0 for none.</param>
    /// <param name="now">The key time of the write.</param>
    public ulong Deadline(ulong before, ulong now) =>
        Keep && before != 0 ? before : Milliseconds == 0 ? 0 : KeyTtl.DeadlineAfter(Milliseconds, now);
}
