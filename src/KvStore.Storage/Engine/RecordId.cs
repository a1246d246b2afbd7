using System.Runtime.InteropServices;

namespace KvStore.Storage.Engine;

/// <summary>
/// The unique id of a record, under which it is written only once (docs/internals/decisions/record-store.md).
/// <see cref="Sub"/> is the sub-revision, which numbers the records of one revision from 0.
/// </summary>
[StructLayout(LayoutKind.Sequential)]
public readonly record struct RecordId(RangeIncarnation Incarnation, Revision Revision, uint Sub);
