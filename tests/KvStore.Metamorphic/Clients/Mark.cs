using KvStore.Client;

namespace KvStore.Metamorphic.Clients;

/// <summary>
/// A recorded point in the history of a keyspace, with the revision of each unit. Steps refer to history through marks,
/// because the revisions depend on the layout of ranges and so differ between the runs. The revision of every unit
/// increases from one mark to the next.
/// </summary>
internal sealed record Mark(int Step, string Keyspace, Dictionary<string, ulong> Revisions, KvResumeToken Token)
{
    public override string ToString() => $"{Keyspace}, mark {Step}";
}
