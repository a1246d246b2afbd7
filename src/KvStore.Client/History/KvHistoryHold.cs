using System.ComponentModel;

namespace KvStore.Client.History;

/// <summary>Who holds history.</summary>
/// <param name="Name">The backup's: 1 to 64 letters, digits, - and _.</param>
/// <param name="Log">Names one chain of saved writes.</param>
/// <param name="Run">Who saves: once a greater one has asked, a lower one is refused.</param>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed record KvHistoryHold(string Name, ulong Log, ulong Run);
