using KvStore.Storage.Scrubbing;

namespace KvStore.Node.Scrubbing;

/// <summary>One part of a node's stored data, and the way in which it is repaired.</summary>
/// <param name="Name">A name without spaces. A pass visits the items in the ordinal order of their names.</param>
/// <param name="Repair">Starts or continues the repair, and describes it for the operator.</param>
internal sealed record ScrubItem(string Name, IScrubTarget Target, Func<string> Repair);
