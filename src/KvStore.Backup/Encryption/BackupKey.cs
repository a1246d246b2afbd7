using System.Security.Cryptography;

namespace KvStore.Backup.Encryption;

/// <summary>
/// The random key that a backup's files are encrypted with. It stands in the manifest, wrapped by a key that the user
/// keeps.
/// </summary>
internal sealed class BackupKey
{
    public const int Bytes = 32;
    private const int NonceBytes = 12;
    private const int TagBytes = 16;

    private readonly byte[] _key;

    private BackupKey(byte[] key, string wrapped) => (_key, Wrapped) = (key, wrapped);

    /// <summary>Nonce, encrypted key and tag, in base64.</summary>
    public string Wrapped { get; }

    public static BackupKey New(byte[] given)
    {
        var key = RandomNumberGenerator.GetBytes(Bytes);
        var wrapped = new byte[NonceBytes + Bytes + TagBytes];
        RandomNumberGenerator.Fill(wrapped.AsSpan(0, NonceBytes));
        using var cipher = new AesGcm(given, TagBytes);
        cipher.Encrypt(wrapped.AsSpan(0, NonceBytes), key, wrapped.AsSpan(NonceBytes, Bytes),
            wrapped.AsSpan(NonceBytes + Bytes));
        return new BackupKey(key, Convert.ToBase64String(wrapped));
    }

    /// <summary>Null: the given key is not the one.</summary>
    public static BackupKey? Open(string wrapped, byte[] given)
    {
        var bytes = Convert.FromBase64String(wrapped);
        if (bytes.Length != NonceBytes + Bytes + TagBytes) return null;
        var key = new byte[Bytes];
        using var cipher = new AesGcm(given, TagBytes);
        try
        {
            cipher.Decrypt(bytes.AsSpan(0, NonceBytes), bytes.AsSpan(NonceBytes, Bytes),
                bytes.AsSpan(NonceBytes + Bytes), key);
        }
        catch (AuthenticationTagMismatchException)
        {
            return null;
        }
        return new BackupKey(key, wrapped);
    }

    /// <summary>
    /// A key for one file. A file that is written anew has another salt, so that no two texts share key and nonce.
    /// </summary>
    public AesGcm ForFile(ReadOnlySpan<byte> salt)
    {
        Span<byte> key = stackalloc byte[Bytes];
        HKDF.DeriveKey(HashAlgorithmName.SHA256, _key, key, salt, "file"u8);
        return new AesGcm(key, TagBytes);
    }

    /// <summary>What only who has the key can say of a text.</summary>
    public string Sign(ReadOnlySpan<byte> text) => Convert.ToHexStringLower(HMACSHA256.HashData(_key, text));
}
