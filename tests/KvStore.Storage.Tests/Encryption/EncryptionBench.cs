using KvStore.Simulation.MemoryStorage;
using KvStore.Storage.Encryption;

namespace KvStore.Storage.Tests.Encryption;

/// <summary>An encrypted data directory in memory, with seeded keys.</summary>
internal static class EncryptionBench
{
    public const string Data = "/data", Group = "/data/groups/1";

    public static MasterKey First { get; } = new([.. Enumerable.Repeat((byte)1, MasterKey.Bytes)]);
    public static MasterKey Second { get; } = new([.. Enumerable.Repeat((byte)2, MasterKey.Bytes)]);

    public static MemoryFileSystem NewDisk()
    {
        var disk = new MemoryFileSystem();
        disk.CreateDirectory(Group);
        return disk;
    }

    /// <summary>Opens the directory like a node that has both master keys available.</summary>
    public static EncryptedFileSystem Start(MemoryFileSystem disk, MasterKey? key, Random random)
    {
        disk.SyncDirectory(Data);
        return EncryptedFileSystem.Open(disk, Data, key, [First, Second], random.Bytes);
    }

    public static byte[] Bytes(this Random random, int count)
    {
        var bytes = new byte[count];
        random.NextBytes(bytes);
        return bytes;
    }

    public static IEnumerable<string> StoredPaths(MemoryFileSystem disk, string directory = Data) =>
        disk.List(directory).Select(name => $"{directory}/{name}")
            .SelectMany(path => disk.DirectoryExists(path) ? StoredPaths(disk, path) : [path]);
}
