using System.ComponentModel;

namespace KvStore.Client.History;

/// <summary>A place in the history of a range.</summary>
/// <param name="Revision">Every write that is dated before the second is at or before it.</param>
/// <param name="Second">Unix time; no write up to the revision is dated later. 0: not known yet.</param>
[EditorBrowsable(EditorBrowsableState.Never)]
public readonly record struct KvHistoryMark(ulong Revision, long Second);
