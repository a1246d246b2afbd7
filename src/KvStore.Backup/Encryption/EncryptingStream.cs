using System.Security.Cryptography;

namespace KvStore.Backup.Encryption;

/// <summary>Encrypts what is written to it. The file is whole once this is disposed.</summary>
internal sealed class EncryptingStream : WriteOnlyStream
{
    private readonly Stream _output;
    private readonly AesGcm _cipher;
    private readonly byte[] _text = new byte[CipherChunks.TextBytes];
    private readonly byte[] _chunk = new byte[CipherChunks.TextBytes + CipherChunks.TagBytes];
    private int _filled;
    private long _chunks;

    public EncryptingStream(Stream output, BackupKey key)
    {
        var salt = RandomNumberGenerator.GetBytes(CipherChunks.SaltBytes);
        output.Write(salt);
        (_output, _cipher) = (output, key.ForFile(salt));
    }

    public override void Write(ReadOnlySpan<byte> buffer)
    {
        while (!buffer.IsEmpty)
        {
            // A full chunk waits until it is known whether it is the last one.
            if (_filled == _text.Length) WriteChunk(isLast: false);
            var length = Math.Min(buffer.Length, _text.Length - _filled);
            buffer[..length].CopyTo(_text.AsSpan(_filled));
            _filled += length;
            buffer = buffer[length..];
        }
    }

    /// <summary>Writes the last chunk; the file stays open.</summary>
    public void Complete() => WriteChunk(isLast: true);

    protected override void Dispose(bool disposing)
    {
        if (disposing) _cipher.Dispose();
        base.Dispose(disposing);
    }

    private void WriteChunk(bool isLast)
    {
        Span<byte> nonce = stackalloc byte[CipherChunks.NonceBytes];
        CipherChunks.WriteNonce(nonce, _chunks++, isLast);
        _cipher.Encrypt(nonce, _text.AsSpan(0, _filled), _chunk.AsSpan(0, _filled),
            _chunk.AsSpan(_filled, CipherChunks.TagBytes));
        _output.Write(_chunk.AsSpan(0, _filled + CipherChunks.TagBytes));
        _filled = 0;
    }
}
