using KvStore.Client;

namespace KvStore.Metamorphic.Clients;

/// <summary>
/// A point in the history of a keyspace. Revisions depend on the ranges, so steps refer to history through marks. The
/// revision of every unit grows from one mark to the next.
/// </summary>
internal sealed record Mark(int Step, string Keyspace, Dictionary<string, ulong> Revisions, KvResumeToken Token)
{
    public override string ToString() => $"{Keyspace}, mark {Step}";
}
