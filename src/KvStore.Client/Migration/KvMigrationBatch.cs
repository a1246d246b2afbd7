using System.ComponentModel;

namespace KvStore.Client.Migration;

/// <summary>Consecutive writes of the source of a migration, at most 4 MiB in total.</summary>
/// <param name="After">Earlier batches have carried all revisions up to this one.</param>
/// <param name="Skip">The number of entries of the first entry's revision that earlier batches have carried.</param>
/// <param name="Entries">The writes in order of revision. Version 0 means that the key was deleted.</param>
/// <param name="Through">
/// All revisions up to this one are complete. The batch may end with a part of the next revision.
/// </param>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed record KvMigrationBatch(ulong After, ulong Skip, IReadOnlyList<KvEntry> Entries, ulong Through);
