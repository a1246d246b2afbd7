namespace KvStore.Client;

/// <summary>
/// The call timed out. If <see cref="KvException.OutcomeUnknown"/> is true, the write may have taken effect.
/// </summary>
public sealed class KvTimeoutException : KvException
{
    /// <summary>Creates the exception, for example in a test of code that handles it.</summary>
    public KvTimeoutException(string message, KvOutcome outcome = KvOutcome.NotApplied, Exception? inner = null)
        : base(message, outcome, inner) { }

    /// <inheritdoc/>
    public override bool IsTransient => true;
}
