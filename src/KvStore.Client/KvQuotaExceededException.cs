namespace KvStore.Client;

/// <summary>
/// The write would enlarge a keyspace beyond its storage quota, and was not applied. Reads, deletes and writes that do
/// not enlarge the keyspace still work. Delete keys, or raise the quota with <see cref="IKvKeyspaces.SetQuotaAsync"/>.
/// </summary>
public sealed class KvQuotaExceededException : KvException
{
    /// <summary>Creates the exception, for example in a test of code that handles it.</summary>
    public KvQuotaExceededException(string message, KvOutcome outcome = KvOutcome.NotApplied, Exception? inner = null)
        : base(message, outcome, inner)
    {
    }

    /// <inheritdoc/>
    public override bool IsTransient => false;
}
