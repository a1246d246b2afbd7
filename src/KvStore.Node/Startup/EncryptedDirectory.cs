using KvStore.Storage.Encryption;
using KvStore.Storage.FileSystem;

namespace KvStore.Node.Startup;

/// <summary>A locked data directory whose files are encrypted, or were until recently.</summary>
internal sealed class EncryptedDirectory(EncryptedFileSystem files, IDisposable held) : IDisposable
{
    public EncryptedFileSystem Files => files;

    /// <summary>Returns null if there is no key and the directory is not encrypted.</summary>
    /// <param name="key">The master key from now on. Null switches encryption off.</param>
    /// <param name="previous">It is enumerated only if the directory has another master key.</param>
    /// <exception cref="NodeStartException">A key is missing, or the directory is in use or unusable.</exception>
    public static EncryptedDirectory? Open(IFileSystem disk, string path, MasterKey? key,
        IEnumerable<MasterKey> previous, Func<int, byte[]> randomBytes)
    {
        IDisposable? held = null;
        try
        {
            if (key is null && !EncryptedFileSystem.IsEncrypted(disk, path)) return null;
            held = DataDirectory.Hold(path, disk);
            var opened = new EncryptedDirectory(EncryptedFileSystem.Open(disk, path, key, previous, randomBytes), held);
            held = null;
            return opened;
        }
        catch (EncryptionKeyException missing)
        {
            throw new NodeStartException($"{missing.Message}. The data is unchanged. Set EncryptionKeyFile to the key, "
                + "or EncryptionPreviousKeyFile to rotate it or to switch encryption off. If the key is lost, start "
                + "the node with an empty data directory and run kvctl node replace", missing);
        }
        catch (IOException unusable)
        {
            throw new NodeStartException($"the data directory {path} cannot be used: {unusable.Message}", unusable);
        }
        finally
        {
            held?.Dispose();
        }
    }

    public void Dispose() => held.Dispose();
}
