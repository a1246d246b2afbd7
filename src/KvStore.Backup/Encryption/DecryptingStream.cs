using System.Security.Cryptography;

namespace KvStore.Backup.Encryption;

/// <summary>Reads what an <see cref="EncryptingStream"/> wrote. Gives no byte that was not checked.</summary>
internal sealed class DecryptingStream : ReadOnlyStream
{
    private readonly Stream _input;
    private readonly AesGcm _cipher;
    private readonly byte[] _text = new byte[CipherChunks.TextBytes];
    private readonly byte[] _chunk = new byte[CipherChunks.TextBytes + CipherChunks.TagBytes];
    private int _given;
    private int _filled;
    private long _chunks;
    private bool _isLast;

    /// <exception cref="InvalidDataException">It is cut off.</exception>
    public DecryptingStream(Stream input, BackupKey key)
    {
        var salt = new byte[CipherChunks.SaltBytes];
        if (input.ReadAtLeast(salt, salt.Length, throwOnEndOfStream: false) < salt.Length)
            throw new InvalidDataException("is cut off");
        (_input, _cipher) = (input, key.ForFile(salt));
    }

    /// <exception cref="InvalidDataException">It is not what was written.</exception>
    public override int Read(Span<byte> buffer)
    {
        while (_given == _filled)
        {
            if (_isLast) return 0;
            ReadChunk();
        }
        var length = Math.Min(buffer.Length, _filled - _given);
        _text.AsSpan(_given, length).CopyTo(buffer);
        _given += length;
        return length;
    }

    protected override void Dispose(bool disposing)
    {
        if (disposing)
        {
            _cipher.Dispose();
            _input.Dispose();
        }
        base.Dispose(disposing);
    }

    private void ReadChunk()
    {
        var length = _input.ReadAtLeast(_chunk, _chunk.Length, throwOnEndOfStream: false) - CipherChunks.TagBytes;
        if (length < 0) throw new InvalidDataException("is cut off");
        _isLast = _input.Position == _input.Length;
        Span<byte> nonce = stackalloc byte[CipherChunks.NonceBytes];
        CipherChunks.WriteNonce(nonce, _chunks++, _isLast);
        try
        {
            _cipher.Decrypt(nonce, _chunk.AsSpan(0, length), _chunk.AsSpan(length, CipherChunks.TagBytes),
                _text.AsSpan(0, length));
        }
        catch (AuthenticationTagMismatchException)
        {
            throw new InvalidDataException("is not what was written");
        }
        (_given, _filled) = (0, length);
    }
}
