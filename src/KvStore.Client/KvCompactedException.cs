namespace KvStore.Client;

/// <summary>The requested revision has been compacted, so it is no longer in the history.</summary>
public sealed class KvCompactedException : KvException
{
    /// <summary>Creates the exception, for example in a test of code that handles it.</summary>
    public KvCompactedException(string message, KvOutcome outcome = KvOutcome.NotApplied, Exception? inner = null)
        : base(message, outcome, inner) { }

    /// <inheritdoc/>
    public override bool IsTransient => false;
}
