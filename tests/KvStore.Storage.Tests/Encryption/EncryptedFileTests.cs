using System.Security.Cryptography;
using KvStore.Simulation.MemoryStorage;
using KvStore.Storage.Encryption;
using KvStore.Storage.Engine;
using KvStore.Storage.FileSystem;
using KvStore.Storage.Tests.Wal;
using static KvStore.Storage.Tests.Encryption.EncryptionBench;

namespace KvStore.Storage.Tests.Encryption;

public sealed class EncryptedFileTests
{
    private const string FilePath = $"{Group}/file";

    private readonly MemoryFileSystem _disk = NewDisk();
    private readonly Random _random = new(1);

    /// <summary>
    /// The expected hashes were computed independently, by following the format's documentation with OpenSSL's XTS and
    /// GCM.
    /// </summary>
    [Fact]
    public void The_stored_bytes_are_those_of_the_standard_modes()
    {
        var files = EncryptedFileSystem.Open(_disk, Data, First, [],
            static count => [.. Enumerable.Range(1, count).Select(i => (byte)i)]);
        files.Overwrite($"{FilePath}.new", [.. Enumerable.Range(0, 9000).Select(i => (byte)(i * 7 % 251))]);
        files.Rename($"{FilePath}.new", FilePath);

        Assert.Equal("31c99900783b4434feb2283261cb68d66f2ed55ea8d06dbb63b061fc87a92a27",
            Convert.ToHexStringLower(SHA256.HashData(_disk.ReadAll($"{FilePath}.enc-20a7ec84"))));
        Assert.Equal("064efa1c26d90fa12235055aef8a7fdaa201cf1f49d367e74d90d86bc087cfc3",
            Convert.ToHexStringLower(SHA256.HashData(ChecksummedFile.Read(_disk, Data, "KEYRING")!)));
    }

    [Theory, InlineData(70, 3000), InlineData(20_000, 300), InlineData(9 << 20, 6)]
    public void Any_sequence_of_operations_has_the_same_results_as_on_a_plain_file(int bytesMax, int steps)
    {
        using var file = Start(_disk, First, _random).Open(FilePath, FileOpen.CreateNew);
        using var plain = NewDisk().Open(FilePath, FileOpen.CreateNew);
        for (var step = 0; step < steps; step++)
        {
            var (kind, offset) = (step % 4, _random.Next(bytesMax));
            var data = _random.Bytes(_random.Next(bytesMax));
            foreach (var each in (IFile[])[file, plain])
                if (kind == 2) each.Truncate(offset);
                else if (kind == 3) each.Allocate(offset);
                else each.WriteAt(data, offset);

            Assert.Equal(plain.Length, file.Length);
            var (from, count) = (_random.Next(bytesMax), _random.Next(2 * bytesMax));
            Assert.True(Read(plain, from, count).SequenceEqual(Read(file, from, count)), $"step {step}");
        }
    }

    [Fact]
    public void Overwriting_a_block_does_not_reuse_a_key_stream()
    {
        var files = Start(_disk, First, _random);
        var (zeros, secret) = (new byte[4096], _random.Bytes(4096));
        files.Overwrite(FilePath, zeros);
        var stored = StoredPaths(_disk, Group).Single();
        var before = _disk.ReadAll(stored);
        using (var file = files.Open(FilePath, FileOpen.OpenExisting)) file.WriteAt(secret, 0);

        // If the key stream were reused, the XOR of the two stored versions would equal the secret. Without reuse,
        // about 16 bytes match by chance.
        var difference = before.Zip(_disk.ReadAll(stored), (one, other) => (byte)(one ^ other));
        Assert.InRange(difference.Zip(secret).Count(pair => pair.First == pair.Second), 0, 64);
        Assert.Equal(256, before.Chunk(16).Select(Convert.ToHexString).Distinct().Count());
    }

    [Fact]
    public void A_crash_during_an_append_keeps_the_synced_bytes()
    {
        _disk.AtomicBytes = XtsCipher.BlockBytes;
        using var file = Start(_disk, First, _random).Open(FilePath, FileOpen.CreateNew);
        _disk.SyncDirectory(Group);
        for (var step = 0UL; step < 200; step++)
        {
            var synced = Read(file, 0, (int)file.Length).ToArray();
            file.WriteAt(_random.Bytes(1 + _random.Next(40)), file.Length);
            var survivor = _disk.CrashClone(step);
            Assert.True(Start(survivor, First, _random).ReadAll(FilePath).AsSpan().StartsWith(synced), $"step {step}");
            file.Sync();
        }
    }

    [Fact]
    public void The_log_needs_the_same_disk_operations_as_without_encryption()
    {
        var plain = NewDisk();
        Assert.Equal(OperationsOf(plain, plain), OperationsOf(_disk, Start(_disk, First, _random)));

        static List<(FileOperationKind, long, int)> OperationsOf(MemoryFileSystem disk, IFileSystem files)
        {
            List<(FileOperationKind, long, int)> operations = [];
            disk.BeforeOperation = operation => operations.Add((operation.Kind, operation.Offset, operation.Length));
            using var wal = WalBench.Open(files, WalBench.Options() with { Directory = $"{Data}/wal" });
            for (ulong i = 1; i < 40; i++) wal.Write(WalBench.Batch(WalBench.Append(1, i, i)).Vote(1, i));
            return operations;
        }
    }

    private static Span<byte> Read(IFile file, long offset, int count)
    {
        var buffer = new byte[count];
        return buffer.AsSpan(0, file.ReadAt(buffer, offset));
    }
}
