namespace KvStore.Client;

/// <summary>The lease does not exist, has expired or was revoked. Nothing was applied.</summary>
public sealed class KvLeaseNotFoundException : KvException
{
    /// <summary>Creates the exception, for example in a test of code that handles it.</summary>
    public KvLeaseNotFoundException(string message, KvOutcome outcome = KvOutcome.NotApplied, Exception? inner = null)
        : base(message, outcome, inner) { }

    /// <inheritdoc/>
    public override bool IsTransient => false;
}
