namespace KvStore.Client;

/// <summary>
/// A keyspace, node, group, user, role or other named object does not exist. A missing key is not an error: a get
/// returns null.
/// </summary>
public sealed class KvNotFoundException : KvException
{
    /// <summary>Creates the exception, for example in a test of code that handles it.</summary>
    public KvNotFoundException(string message, KvOutcome outcome = KvOutcome.NotApplied, Exception? inner = null)
        : base(message, outcome, inner) { }

    /// <inheritdoc/>
    public override bool IsTransient => false;
}
