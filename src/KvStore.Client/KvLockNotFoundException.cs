namespace KvStore.Client;

/// <summary>The fencing token was never issued, so it never held a lock. Nothing was applied.</summary>
public sealed class KvLockNotFoundException : KvException
{
    /// <summary>Creates the exception, for example in a test of code that handles it.</summary>
    public KvLockNotFoundException(string message, KvOutcome outcome = KvOutcome.NotApplied, Exception? inner = null)
        : base(message, outcome, inner) { }

    /// <inheritdoc/>
    public override bool IsTransient => false;
}
