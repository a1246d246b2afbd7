using System.Security.Cryptography;
using KvStore.Storage.Engine;
using KvStore.Storage.FileSystem;

namespace KvStore.Storage.Encryption;

/// <summary>
/// The data keys of a directory, which the file KEYRING stores wrapped with the master key. The file is replaced
/// atomically, and has its own checksum, so a wrong key and corruption are distinguished.
/// </summary>
/// <param name="Master">Null if the directory has no KEYRING.</param>
/// <param name="Current">The key of new files.</param>
/// <param name="Earlier">The other keys that files may have. They may include <see cref="DataKey.Plaintext"/>.</param>
internal sealed record Keyring(MasterKey? Master, DataKey Current, IReadOnlyList<DataKey> Earlier)
{
    public const string FileName = "KEYRING";
    private const byte Version = 1;
    private const int NonceBytes = 12, NonceAt = 1 + MasterKey.IdBytes, KeysAt = NonceAt + NonceBytes;

    public static Keyring None { get; } = new(null, DataKey.Plaintext, []);

    public DataKey? Find(string suffix) => Earlier.Prepend(Current).FirstOrDefault(key => key.Suffix == suffix);

    /// <summary>Returns the keyring for this master key. Null switches encryption off.</summary>
    public Keyring For(MasterKey? key, Func<int, byte[]> randomBytes)
    {
        if (key?.Id == (Current == DataKey.Plaintext ? null : Master?.Id)) return this;
        var next = key is null ? DataKey.Plaintext : new DataKey(randomBytes(DataKey.Bytes));
        return new Keyring(key ?? Master, next, [.. Earlier.Prepend(Current).Where(each => each != next)]);
    }

    /// <summary>Returns the keyring for a directory in which every file has the current key.</summary>
    public Keyring WithoutEarlierKeys() => Current == DataKey.Plaintext ? None : this with { Earlier = [] };

    /// <param name="candidates">The available master keys. It is enumerated only until the right key is found.</param>
    /// <exception cref="EncryptionKeyException">The master key is not among the candidates.</exception>
    /// <exception cref="IOException">The file is corrupt or unreadable.</exception>
    public static Keyring Read(IFileSystem files, string directory, IEnumerable<MasterKey> candidates)
    {
        if (ReadContent(files, directory) is not { } content) return None;
        var master = Choose(MasterIdOf(content), candidates, directory);
        var keyBytes = content.Length - KeysAt - MasterKey.TagBytes;
        var secrets = new byte[keyBytes];
        using var cipher = master.CreateCipher();
        try
        {
            cipher.Decrypt(content.AsSpan(NonceAt, NonceBytes), content.AsSpan(KeysAt, keyBytes),
                content.AsSpan(KeysAt + keyBytes), secrets, content.AsSpan(0, NonceAt));
        }
        catch (AuthenticationTagMismatchException)
        {
            throw new IOException($"{directory}/{FileName} was modified after the node wrote it");
        }

        DataKey[] keys = [.. secrets.Chunk(DataKey.Bytes)
            .Select(secret => secret.AsSpan().ContainsAnyExcept((byte)0) ? new DataKey(secret) : DataKey.Plaintext)];
        return new Keyring(master, keys[0], keys[1..]);
    }

    /// <summary>Returns null if the directory has no KEYRING.</summary>
    public static string? ReadMasterId(IFileSystem files, string directory) =>
        ReadContent(files, directory) is { } content ? MasterIdOf(content) : null;

    /// <summary>Replaces or deletes the file durably.</summary>
    public void Write(IFileSystem files, string directory, Func<int, byte[]> randomBytes)
    {
        if (Master is null)
        {
            if (files.FileExists($"{directory}/{FileName}")) files.DeleteFile($"{directory}/{FileName}");
            files.SyncDirectory(directory);
            return;
        }

        byte[] secrets = [.. Earlier.Prepend(Current)
            .SelectMany(key => key == DataKey.Plaintext ? new byte[DataKey.Bytes] : key.Secret)];
        byte[] header = [Version, .. Convert.FromHexString(Master.Id)];
        var (nonce, wrapped, tag) = (randomBytes(NonceBytes), new byte[secrets.Length], new byte[MasterKey.TagBytes]);
        using var cipher = Master.CreateCipher();
        cipher.Encrypt(nonce, secrets, wrapped, tag, header);
        ChecksummedFile.Write(files, directory, FileName, [.. header, .. nonce, .. wrapped, .. tag]);
    }

    private static byte[]? ReadContent(IFileSystem files, string directory)
    {
        if (!files.FileExists($"{directory}/{FileName}")) return null;
        var content = ChecksummedFile.Verify(files, $"{directory}/{FileName}");
        var keyBytes = content.Length - KeysAt - MasterKey.TagBytes;
        return keyBytes > 0 && keyBytes % DataKey.Bytes == 0 && content[0] == Version ? content
            : throw new IOException($"{directory}/{FileName} has a format that this release does not know");
    }

    private static string MasterIdOf(byte[] content) => Convert.ToHexStringLower(content, 1, MasterKey.IdBytes);

    private static MasterKey Choose(string id, IEnumerable<MasterKey> candidates, string directory)
    {
        List<string> others = [];
        foreach (var key in candidates)
        {
            if (key.Id == id) return key;
            others.Add(key.Id);
        }

        throw new EncryptionKeyException($"the data directory {directory} is encrypted with the key {id}, but "
            + (others.Count == 0 ? "no key was given" : $"the given key is {string.Join(" or ", others)}"));
    }
}
