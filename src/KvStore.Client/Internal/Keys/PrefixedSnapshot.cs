namespace KvStore.Client.Internal.Keys;

/// <summary>A snapshot of a client that has a prefix.</summary>
internal sealed class PrefixedSnapshot(IKvSnapshot stored, KeyPrefix prefix)
    : PrefixedReader(stored, prefix), IKvSnapshot
{
    public KvResumeToken ResumeToken => stored.ResumeToken;

    public ulong RevisionOf(KvBytes key) => stored.RevisionOf(Prefix.Add(key));

    public static async Task<IKvSnapshot> WrapAsync(Task<IKvSnapshot> stored, KeyPrefix prefix) =>
        new PrefixedSnapshot(await stored.ConfigureAwait(false), prefix);
}
