using System.Runtime.InteropServices;
using System.Security.Cryptography;
using System.Text;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;
using KvStore.Backup.Encryption;

namespace KvStore.Backup.Files;

/// <summary>
/// Wraps a manifest with its SHA-256 and, in an encrypted backup, its HMAC. Such a backup stores its manifests
/// redacted, because range bounds and index definitions contain keys.
/// </summary>
internal static class ManifestEnvelope
{
    public static byte[] Seal<T>(T manifest, JsonTypeInfo<T> type, BackupKey? key) where T : IManifest
    {
        var text = JsonSerializer.SerializeToUtf8Bytes(manifest, type);
        if (key is null) return Seal(text, key);

        var redacted = (T)manifest.Redact(FileCipher.Encrypt(text, key));
        return Seal(JsonSerializer.SerializeToUtf8Bytes(redacted, type), key);
    }

    public static byte[] Seal(ReadOnlySpan<byte> text, BackupKey? key)
    {
        var checksums = $",\"sha256\":\"{Convert.ToHexStringLower(SHA256.HashData(text))}\""
            + (key is null ? "}" : $",\"hmac\":\"{key.Sign(text)}\"}}");
        return [.. "{\"manifest\":"u8, .. text, .. Encoding.ASCII.GetBytes(checksums)];
    }

    /// <param name="path">The file's path, for messages.</param>
    /// <param name="content">The stored bytes.</param>
    /// <param name="type">The serializer of the manifest.</param>
    /// <param name="keyOf">
    /// Returns the manifest's data key, or null to skip the check of the HMAC and to return a redacted manifest.
    /// </param>
    /// <exception cref="KvBackupException">The file is corrupt or has a newer format.</exception>
    public static T Open<T>(string path, byte[] content, JsonTypeInfo<T> type, Func<T, BackupKey?> keyOf)
        where T : IManifest
    {
        try
        {
            using var json = JsonDocument.Parse(content);
            var inner = json.RootElement.GetProperty("manifest");
            var text = JsonMarshal.GetRawUtf8Value(inner);
            if (json.RootElement.GetProperty("sha256").GetString() != Convert.ToHexStringLower(SHA256.HashData(text)))
                throw Corruption.Of(path, "its checksum does not match");
            // The format is checked first, because a newer format may have different fields.
            var format = inner.GetProperty("format").GetInt32();
            if (format > BackupFormat.Newest)
                throw new KvBackupException(KvBackupError.UnsupportedFormat,
                    $"{path} has backup format {format}, but this release reads formats up to {BackupFormat.Newest}. "
                    + "Use a newer release.");
            if (format < 1) throw InvalidFields(path);

            var manifest = Parse(path, text, type);
            if (keyOf(manifest) is { } key)
            {
                if (json.RootElement.GetProperty("hmac").GetString() != key.Sign(text))
                    throw Corruption.Of(path, "its signature does not match");
                if (manifest.Ciphertext is { } whole) manifest = Parse(path, FileCipher.Decrypt(whole, key), type);
            }

            manifest.Definitions?.RequireKnownNames(path);
            return manifest;
        }
        catch (Exception e) when (Corruption.IsDecodingFailure(e))
        {
            throw Corruption.Of(path, content.Length == 0 ? "it is empty" : "it is not a valid manifest", e);
        }
    }

    private static T Parse<T>(string path, ReadOnlySpan<byte> text, JsonTypeInfo<T> type) where T : IManifest
    {
        if (JsonSerializer.Deserialize(text, type) is not { } manifest) throw InvalidFields(path);

        var hasValidKey = manifest.Key is { } wrapped ? BackupKey.IsWellFormed(wrapped) : manifest.Ciphertext is null;
        return hasValidKey && manifest.IsWellFormed() ? manifest : throw InvalidFields(path);
    }

    private static KvBackupException InvalidFields(string path) => Corruption.Of(path, "it has invalid fields");
}
