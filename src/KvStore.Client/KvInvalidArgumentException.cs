namespace KvStore.Client;

/// <summary>
/// The request exceeds a limit or has an invalid argument. The message names the field and the limit. Nothing was
/// applied.
/// </summary>
public sealed class KvInvalidArgumentException : KvException
{
    /// <summary>Creates the exception, for example in a test of code that handles it.</summary>
    public KvInvalidArgumentException(string message, KvOutcome outcome = KvOutcome.NotApplied, Exception? inner = null)
        : base(message, outcome, inner) { }

    /// <inheritdoc/>
    public override bool IsTransient => false;
}
