namespace KvStore.Backup.Files;

/// <summary>The drop of a keyspace, as a log records it. The type is persisted, so fields may only be added.</summary>
/// <param name="Id">The id of the keyspace.</param>
/// <param name="Name">The name of the keyspace.</param>
/// <param name="Second">The Unix second in which the drop began. It is the keyspace's last recovery point.</param>
/// <param name="SavedSecond">
/// The log has all writes to the keyspace before this second. It is less than <paramref name="Second"/> only if the
/// drop timed out while waiting for the backup.
/// </param>
internal sealed record StoredKeyspaceDrop(ulong Id, string Name, long Second, long SavedSecond);
