using System.Buffers.Binary;

namespace KvStore.Backup.Encryption;

/// <summary>
/// An encrypted file is a random salt and then chunks, each with its tag. A chunk's nonce is its number and whether it
/// is the last one, so that none can be left out, moved or cut off unnoticed.
/// </summary>
internal static class CipherChunks
{
    public const int SaltBytes = 32;
    public const int TextBytes = 1 << 16;
    public const int TagBytes = 16;
    public const int NonceBytes = 12;

    public static void WriteNonce(Span<byte> nonce, long chunk, bool isLast)
    {
        BinaryPrimitives.WriteInt64LittleEndian(nonce, chunk);
        BinaryPrimitives.WriteInt32LittleEndian(nonce[sizeof(long)..], isLast ? 1 : 0);
    }
}
