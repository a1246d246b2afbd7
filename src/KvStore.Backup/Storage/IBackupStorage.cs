namespace KvStore.Backup.Storage;

/// <summary>
/// Where backups are kept: whole files, small enough for memory. Names are relative, with '/' between folders; "" is
/// the place itself. A file is there completely or not at all, and what a call has done when it returns outlasts a loss
/// of power. Calls may run side by side. One that fails throws <see cref="IOException"/> and may have taken effect.
/// </summary>
internal interface IBackupStorage : IDisposable
{
    /// <summary>A file or folder as a user writes it.</summary>
    string PathOf(string name);

    /// <summary>Writes a file that is not there yet, and makes its folders.</summary>
    /// <exception cref="IOException">There is one of that name, which stays as it is.</exception>
    Task CreateAsync(string name, ReadOnlyMemory<byte> content, CancellationToken cancellationToken);

    /// <summary>Writes a file, in the place of the one of that name if there is one.</summary>
    Task ReplaceAsync(string name, ReadOnlyMemory<byte> content, CancellationToken cancellationToken);

    /// <summary>Null: there is no such file.</summary>
    Task<byte[]?> ReadAsync(string name, CancellationToken cancellationToken);

    /// <summary>Null: there is no such file.</summary>
    Task<StoredFile?> FindAsync(string name, CancellationToken cancellationToken);

    /// <summary>
    /// What is directly in a folder; null: there is no such folder. Some stores list late, so a listing proves nothing
    /// to be missing or complete.
    /// </summary>
    Task<FolderListing?> ListAsync(string folder, CancellationToken cancellationToken);

    /// <summary>Removes a file if it is there. A folder goes with its last file.</summary>
    Task DeleteAsync(string name, CancellationToken cancellationToken);

    /// <summary>
    /// Keeps others who claim the folder away until the result is disposed or this process dies. It takes the name
    /// "lock" there.
    /// </summary>
    /// <exception cref="KvBackupException">Another kvctl has it.</exception>
    Task<IAsyncDisposable> ClaimAsync(string folder, CancellationToken cancellationToken);
}
