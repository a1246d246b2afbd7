using System.ComponentModel;

namespace KvStore.Client.Migration;

/// <summary>Consecutive writes of the source of a migration, at most 4 MiB in total.</summary>
/// <param name="After">The last revision that earlier batches have loaded completely.</param>
/// <param name="Skip">The number of entries that earlier batches have already loaded for the revision of this batch's
/// first entry.</param>
/// <param name="Entries">The writes in order of revision. Version 0 means that the key was deleted.</param>
/// <param name="Through">
/// All revisions up to this one are complete. The batch may end with a part of the next revision.
/// </param>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed record KvMigrationBatch(ulong After, ulong Skip, IReadOnlyList<KvEntry> Entries, ulong Through);
