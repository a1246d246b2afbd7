namespace KvStore.Client;

/// <summary>
/// Every attempt of <see cref="KvKeyspace.RunAsync"/> read keys that another caller changed before the commit. Nothing
/// was applied. Shorten the body, read fewer keys, or raise <see cref="KvRunOptions.MaxAttempts"/>.
/// </summary>
public sealed class KvConflictException : KvException
{
    /// <summary>Creates the exception, for example in a test of code that handles it.</summary>
    public KvConflictException(string message, KvOutcome outcome = KvOutcome.NotApplied, Exception? inner = null)
        : base(message, outcome, inner) { }

    /// <inheritdoc/>
    public override bool IsTransient => true;
}
