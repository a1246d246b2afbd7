using System.Buffers.Binary;
using System.Security.Cryptography;

// The server compiles this file too, because a salvage writes a backup.
#if KVSTORE_SERVER
namespace KvStore.Server.Salvage;
#else
namespace KvStore.Backup.Encryption;
#endif

/// <summary>
/// Encrypts backup files with AES-256-GCM. An encrypted file is a random salt followed by chunks, each with its own
/// tag. The nonce of a chunk encodes its number and whether it is the last one, so that a removed, reordered or
/// truncated chunk fails authentication.
/// </summary>
internal static class FileCipher
{
    private const int SaltBytes = 32;
    private const int ChunkBytes = 1 << 16;
    private const int TagBytes = 16;
    private const int NonceBytes = 12;

    public static byte[] Encrypt(ReadOnlySpan<byte> plain, BackupKey key)
    {
        var chunks = Math.Max(1, (plain.Length + ChunkBytes - 1) / ChunkBytes);
        var file = GC.AllocateUninitializedArray<byte>(SaltBytes + plain.Length + chunks * TagBytes);
        RandomNumberGenerator.Fill(file.AsSpan(0, SaltBytes));
        using var cipher = key.ForFile(file.AsSpan(0, SaltBytes));
        Span<byte> nonce = stackalloc byte[NonceBytes];
        for (var chunk = 0; chunk < chunks; chunk++)
        {
            var length = Math.Min(ChunkBytes, plain.Length - chunk * ChunkBytes);
            var output = file.AsSpan(SaltBytes + chunk * (ChunkBytes + TagBytes), length + TagBytes);
            WriteNonce(nonce, chunk, chunks);
            cipher.Encrypt(nonce, plain.Slice(chunk * ChunkBytes, length), output[..length], output[length..]);
        }
        return file;
    }

    /// <exception cref="InvalidDataException">The file is truncated.</exception>
    /// <exception cref="AuthenticationTagMismatchException">The file was modified.</exception>
    public static byte[] Decrypt(ReadOnlySpan<byte> file, BackupKey key)
    {
        const int StoredChunkBytes = ChunkBytes + TagBytes;
        var stored = file.Length - SaltBytes;
        if (stored < TagBytes || stored % StoredChunkBytes is > 0 and < TagBytes)
            throw new InvalidDataException("The encrypted file is truncated.");
        var chunks = (stored - 1) / StoredChunkBytes + 1;
        var plain = new byte[stored - chunks * TagBytes];
        using var cipher = key.ForFile(file[..SaltBytes]);
        Span<byte> nonce = stackalloc byte[NonceBytes];
        for (var chunk = 0; chunk < chunks; chunk++)
        {
            var length = Math.Min(ChunkBytes, plain.Length - chunk * ChunkBytes);
            var input = file.Slice(SaltBytes + chunk * StoredChunkBytes, length + TagBytes);
            WriteNonce(nonce, chunk, chunks);
            cipher.Decrypt(nonce, input[..length], input[length..], plain.AsSpan(chunk * ChunkBytes, length));
        }
        return plain;
    }

    private static void WriteNonce(Span<byte> nonce, int chunk, int chunks)
    {
        BinaryPrimitives.WriteInt64LittleEndian(nonce, chunk);
        BinaryPrimitives.WriteInt32LittleEndian(nonce[sizeof(long)..], chunk == chunks - 1 ? 1 : 0);
    }
}
