using System.Buffers.Text;
using System.Security.Cryptography;

// The server compiles this file too, because a salvage writes a backup.
#if KVSTORE_SERVER
namespace KvStore.Server.Salvage;
#else
namespace KvStore.Backup.Encryption;
#endif

/// <summary>
/// The random data key of one backup or log. The manifest stores it wrapped (encrypted) with the user's key.
/// </summary>
internal sealed class BackupKey
{
    public const int Bytes = 32;
    private const int NonceBytes = 12;
    private const int TagBytes = 16;
    private const int WrappedBytes = NonceBytes + Bytes + TagBytes;

    private readonly byte[] _key;

    private BackupKey(byte[] key, string wrapped) => (_key, Wrapped) = (key, wrapped);

    /// <summary>The nonce, the encrypted key and the tag, in base64.</summary>
    public string Wrapped { get; }

    public static bool IsWellFormed(string wrapped) =>
        Base64.IsValid(wrapped, out var length) && length == WrappedBytes;

    public static BackupKey Generate(byte[] userKey)
    {
        var key = RandomNumberGenerator.GetBytes(Bytes);
        var wrapped = new byte[WrappedBytes];
        RandomNumberGenerator.Fill(wrapped.AsSpan(0, NonceBytes));
        using var cipher = new AesGcm(userKey, TagBytes);
        cipher.Encrypt(wrapped.AsSpan(0, NonceBytes), key, wrapped.AsSpan(NonceBytes, Bytes),
            wrapped.AsSpan(NonceBytes + Bytes));
        return new BackupKey(key, Convert.ToBase64String(wrapped));
    }

    /// <summary>Decrypts a wrapped data key. Returns null if it was wrapped with a different user key.</summary>
    public static BackupKey? Unwrap(string wrapped, byte[] userKey)
    {
        var bytes = Convert.FromBase64String(wrapped);
        var key = new byte[Bytes];
        using var cipher = new AesGcm(userKey, TagBytes);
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
    /// Derives the key of one file. A rewritten file gets a new salt, so no two plaintexts share a key and a nonce.
    /// </summary>
    public AesGcm ForFile(ReadOnlySpan<byte> salt)
    {
        Span<byte> key = stackalloc byte[Bytes];
        HKDF.DeriveKey(HashAlgorithmName.SHA256, _key, key, salt, "file"u8);
        return new AesGcm(key, TagBytes);
    }

    /// <summary>Computes the HMAC-SHA-256 of a manifest.</summary>
    public string Sign(ReadOnlySpan<byte> text) => Convert.ToHexStringLower(HMACSHA256.HashData(_key, text));
}
