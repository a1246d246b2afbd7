using KvStore.Client;

namespace KvStore.Metamorphic.Clients;

/// <summary>
/// A recorded point in the history of a keyspace, with the revision of each key prefix in <c>Keys.Units</c>. Steps
/// refer to history through marks, because revisions depend on the layout of ranges and so differ between the
/// undisturbed and the disturbed run. The revision of every prefix increases from one mark to the next.
/// </summary>
internal sealed record Mark(int Step, string Keyspace, Dictionary<string, ulong> Revisions, KvResumeToken Token)
{
    public override string ToString() => $"{Keyspace}, mark {Step}";
}
