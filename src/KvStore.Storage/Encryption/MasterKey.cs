using System.Security.Cryptography;

namespace KvStore.Storage.Encryption;

/// <summary>The operator's key. It only wraps the data keys in the <see cref="Keyring"/>.</summary>
public sealed class MasterKey
{
    public const int Bytes = 32;
    internal const int IdBytes = 8, TagBytes = 16;
    private const int TextCharactersMax = 4096;

    private readonly byte[] _key;

    internal MasterKey(byte[] key) => (_key, Id) = (key, Convert.ToHexStringLower(SHA256.HashData(key), 0, IdBytes));

    /// <summary>The first 16 hexadecimal digits of the key's SHA-256 hash.</summary>
    public string Id { get; }

    /// <summary>Returns the key's bytes, with which a salvage encrypts its backup.</summary>
    public byte[] Export() => [.. _key];

    /// <param name="text">The key in base64. White space is ignored.</param>
    /// <param name="source">The origin of the text, for the error message.</param>
    /// <exception cref="EncryptionKeyException">The text is not a key.</exception>
    public static MasterKey Read(TextReader text, string source)
    {
        var (start, key) = (new char[TextCharactersMax], new byte[Bytes]);
        return Convert.TryFromBase64Chars(start.AsSpan(0, text.ReadBlock(start)), key, out var length)
            && length == Bytes ? new MasterKey(key)
            : throw new EncryptionKeyException($"{source} does not contain a valid key; expected 32 random bytes in "
                + "base64, as printed by openssl rand -base64 32");
    }

    /// <exception cref="EncryptionKeyException">The file cannot be read, or does not contain a key.</exception>
    public static MasterKey ReadFile(string path, string source)
    {
        try
        {
            using var file = File.OpenText(path);
            return Read(file, source);
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            throw new EncryptionKeyException($"{source} cannot be read: {failure.Message.TrimEnd('.')}");
        }
    }

    internal AesGcm CreateCipher() => new(_key, TagBytes);
}
