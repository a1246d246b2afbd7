namespace KvStore.Client;

/// <summary>
/// The client session expired while the outcome of a write was still unknown, so the client cannot determine whether
/// the write took effect. A session expires when it is idle for longer than its time to live. Later writes use a new
/// session.
/// </summary>
public sealed class KvSessionExpiredException : KvException
{
    /// <summary>Creates the exception, for example in a test of code that handles it.</summary>
    public KvSessionExpiredException(string message, KvOutcome outcome = KvOutcome.NotApplied, Exception? inner = null)
        : base(message, outcome, inner) { }

    /// <inheritdoc/>
    public override bool IsTransient => false;
}
