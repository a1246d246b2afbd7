namespace KvStore.Client;

/// <summary>The write's fencing token no longer holds the lock. Nothing was applied.</summary>
public class KvFencedException : KvException
{
    /// <summary>Creates the exception, for example in a test of code that handles it.</summary>
    public KvFencedException(string message, KvOutcome outcome = KvOutcome.NotApplied, Exception? inner = null)
        : base(message, outcome, inner) { }

    /// <inheritdoc/>
    public override bool IsTransient => false;
}
