namespace KvStore.Client;

/// <summary>A node reported an internal error, or the client could not parse a response.</summary>
public sealed class KvInternalException : KvException
{
    /// <summary>Creates the exception, for example in a test of code that handles it.</summary>
    public KvInternalException(string message, KvOutcome outcome = KvOutcome.NotApplied, Exception? inner = null)
        : base(message, outcome, inner) { }

    /// <inheritdoc/>
    public override bool IsTransient => false;
}
