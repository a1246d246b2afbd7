using System.ComponentModel;

namespace KvStore.Client.History;

/// <summary>The revision at which a snapshot reads one range.</summary>
/// <param name="Range">The range.</param>
/// <param name="Revision">The revision, or 0 if the range had never been written and is therefore empty.</param>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed record KvRangeRevision(KvRangePlace Range, ulong Revision);
