using System.Security.Cryptography;

namespace KvStore.Storage.Encryption;

/// <summary>A random key that encrypts files. The name of each such file ends with the key's suffix.</summary>
internal sealed class DataKey
{
    public const int Bytes = XtsCipher.KeyBytes;
    public const string SuffixStart = ".enc-";
    private const int IdBytes = 4;

    public DataKey(byte[] secret)
    {
        (Secret, Cipher) = (secret, new XtsCipher(secret));
        Suffix = SuffixStart + Convert.ToHexStringLower(SHA256.HashData(secret), 0, IdBytes);
    }

    private DataKey() => (Secret, Suffix) = ([], "");

    /// <summary>Stands for no encryption.</summary>
    public static DataKey Plaintext { get; } = new();

    public byte[] Secret { get; }
    public string Suffix { get; }

    /// <summary>Null for <see cref="Plaintext"/>.</summary>
    public XtsCipher? Cipher { get; }

    /// <summary>Splits a stored name into the name that the node uses and the suffix, which may be empty.</summary>
    public static (string Name, string Suffix) Split(string stored) =>
        stored.Length - SuffixStart.Length - 2 * IdBytes is > 0 and var at
        && stored.AsSpan(at).StartsWith(SuffixStart, StringComparison.Ordinal)
            ? (stored[..at], stored[at..]) : (stored, "");
}
