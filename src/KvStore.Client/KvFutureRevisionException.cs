namespace KvStore.Client;

/// <summary>The requested revision does not exist yet.</summary>
public sealed class KvFutureRevisionException : KvException
{
    /// <summary>Creates the exception, for example in a test of code that handles it.</summary>
    public KvFutureRevisionException(string message, KvOutcome outcome = KvOutcome.NotApplied, Exception? inner = null)
        : base(message, outcome, inner) { }

    /// <inheritdoc/>
    public override bool IsTransient => true;
}
