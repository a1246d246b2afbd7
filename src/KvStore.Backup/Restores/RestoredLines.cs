using System.Text.Json;
using KvStore.Backup.Files;
using KvStore.Client;

namespace KvStore.Backup.Restores;

/// <summary>A record of <see cref="RestoreProgress"/>. The type is persisted, so fields may only be added.</summary>
/// <param name="RestoredFile">The name of a data file.</param>
/// <param name="RestoredIntervals">The first line and the exclusive end of each interval, in ascending order.</param>
internal sealed record RestoredLines(string RestoredFile, List<int> RestoredIntervals)
{
    /// <exception cref="KvBackupException">A client has overwritten the record.</exception>
    public static RestoredLines Parse(KvEntry record)
    {
        try
        {
            var lines = JsonSerializer.Deserialize(record.Value.Span, BackupJson.Default.RestoredLines);
            return lines?.RestoredIntervals is [>= 0, _, ..] bounds && bounds.Count % 2 == 0
                && bounds.SequenceEqual(bounds.Order()) ? lines : throw new JsonException("The intervals are invalid.");
        }
        catch (JsonException e)
        {
            throw new KvBackupException(KvBackupError.Failed,
                $"the restore's own key '{record.Key}' has been overwritten. Delete it, and run the restore again.", e);
        }
    }
}
