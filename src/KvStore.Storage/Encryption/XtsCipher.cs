using System.Buffers.Binary;
using System.Runtime.InteropServices;
using System.Runtime.Intrinsics;
using System.Security.Cryptography;

namespace KvStore.Storage.Encryption;

/// <summary>
/// XTS-AES-256 (IEEE 1619, NIST SP 800-38E) for whole blocks, on the platform's AES. XTS has no key stream, so data may
/// be overwritten in place (docs/internals/formats/encryption.md). Thread-safe.
/// </summary>
internal sealed class XtsCipher(byte[] key)
{
    public const int KeyBytes = 64, BlockBytes = 16;
    /// <summary>The size of a data unit, whose blocks derive their masks from one tweak.</summary>
    public const int UnitBytes = 4096;

    /// <summary>A transform serves one thread, and creating one costs as much as encrypting a unit.</summary>
    private readonly ThreadLocal<Transforms> _transforms = new(() => new Transforms(key));

    /// <param name="blocks">Whole blocks, which are changed in place.</param>
    /// <param name="firstTweak">The tweak of the file's first unit. Each later unit adds 1.</param>
    /// <param name="offset">The position of the blocks in the file, a multiple of the block size.</param>
    public void Encrypt(Span<byte> blocks, UInt128 firstTweak, long offset) =>
        Transform(blocks, firstTweak, offset, Direction.Encrypt);

    /// <summary>Reverses <see cref="Encrypt"/>. A block of zeros was never written, and stays as it is.</summary>
    public void Decrypt(Span<byte> blocks, UInt128 firstTweak, long offset) =>
        Transform(blocks, firstTweak, offset, Direction.Decrypt);

    private void Transform(Span<byte> blocks, UInt128 firstTweak, long offset, Direction direction)
    {
        var transforms = _transforms.Value!;
        while (!blocks.IsEmpty)
        {
            var skipped = (int)(offset % UnitBytes);
            var unit = blocks[..Math.Min(blocks.Length, UnitBytes - skipped)];
            if (direction == Direction.Encrypt || unit.ContainsAnyExcept((byte)0))
                transforms.Run(unit, firstTweak + (ulong)(offset / UnitBytes), skipped / BlockBytes, direction);
            blocks = blocks[unit.Length..];
            offset += unit.Length;
        }
    }

    private enum Direction { Encrypt, Decrypt }

    private sealed class Transforms
    {
        private readonly ICryptoTransform _encryptor, _decryptor, _tweakEncryptor;
        private readonly byte[] _scratch = new byte[UnitBytes];
        private readonly Vector128<ulong>[] _masks = new Vector128<ulong>[UnitBytes / BlockBytes];

        public Transforms(byte[] key)
        {
            // XTS is defined on the bare block cipher, which the platform offers as ECB.
            using var aes = Aes.Create();
            (aes.Mode, aes.Padding) = (CipherMode.ECB, PaddingMode.None);
            _encryptor = aes.CreateEncryptor(key[..(KeyBytes / 2)], null);
            _decryptor = aes.CreateDecryptor(key[..(KeyBytes / 2)], null);
            _tweakEncryptor = aes.CreateEncryptor(key[(KeyBytes / 2)..], null);
        }

        /// <summary>Transforms consecutive blocks of one unit, starting with the given block of that unit.</summary>
        public void Run(Span<byte> bytes, UInt128 tweak, int firstBlock, Direction direction)
        {
            var blocks = MemoryMarshal.Cast<byte, Vector128<ulong>>(bytes);
            var scratch = MemoryMarshal.Cast<byte, Vector128<ulong>>(_scratch.AsSpan())[..blocks.Length];
            var masks = _masks.AsSpan(0, blocks.Length);
            BinaryPrimitives.WriteUInt128LittleEndian(_scratch, tweak);
            _tweakEncryptor.TransformBlock(_scratch, 0, BlockBytes, _scratch, 0);
            var mask = scratch[0];
            for (var i = 0; i < firstBlock; i++) mask = Next(mask);
            for (var i = 0; i < blocks.Length; i++)
            {
                masks[i] = mask;
                scratch[i] = blocks[i] ^ mask;
                mask = Next(mask);
            }

            var isEncrypting = direction == Direction.Encrypt;
            (isEncrypting ? _encryptor : _decryptor).TransformBlock(_scratch, 0, bytes.Length, _scratch, 0);
            for (var i = 0; i < blocks.Length; i++)
                if (isEncrypting || blocks[i] != Vector128<ulong>.Zero) blocks[i] = scratch[i] ^ masks[i];
        }

        /// <summary>Multiplies by x in GF(2^128), modulo x^128 + x^7 + x^2 + x + 1, in constant time.</summary>
        private static Vector128<ulong> Next(Vector128<ulong> mask)
        {
            var carries = Vector128.Shuffle(mask.AsInt32(), Vector128.Create(3, 3, 1, 1)) >> 31;
            return (mask << 1) ^ (carries & Vector128.Create(0x87, 0, 1, 0)).AsUInt64();
        }
    }
}
