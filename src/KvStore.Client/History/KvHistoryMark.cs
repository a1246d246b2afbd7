using System.ComponentModel;

namespace KvStore.Client.History;

/// <summary>A position in the history of a range.</summary>
/// <param name="Revision">A revision that includes every write with a timestamp before
/// <paramref name="Second"/>.</param>
/// <param name="Second">A time in Unix seconds, or 0 if it is not known yet. No write up to <paramref name="Revision"/>
/// has a later timestamp.</param>
[EditorBrowsable(EditorBrowsableState.Never)]
public readonly record struct KvHistoryMark(ulong Revision, long Second);
