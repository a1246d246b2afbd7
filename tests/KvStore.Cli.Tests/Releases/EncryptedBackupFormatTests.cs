using System.Formats.Tar;
using System.IO.Compression;
using KvStore.Backup.Catalog;
using KvStore.Cli.Tests.SimulatedBackups;
using static KvStore.Cli.Tests.SimulatedBackups.BackupScene;

namespace KvStore.Cli.Tests.Releases;

/// <summary>
/// Opens a stored location of backup format 7. Its full backup has the keys user/1 and user/2, a range that starts at
/// user/, and the index "name". Its log then deletes user/2, puts user/3 and adds the index "age".
/// </summary>
public sealed class EncryptedBackupFormatTests : IDisposable
{
    private static readonly byte[] Key = [.. "the key of backup format seven.."u8];

    private readonly BackupScene _scene = new(1);

    public EncryptedBackupFormatTests()
    {
        using var file = File.OpenRead(Path.Combine(StoredRelease.Folder, "backup-format-7.tar.gz"));
        using var unpacked = new GZipStream(file, CompressionMode.Decompress);
        using var archive = new TarReader(unpacked);
        while (archive.GetNextEntry() is { } entry)
        {
            var content = new byte[entry.Length];
            entry.DataStream?.ReadExactly(content);
            Done(_scene.Storage.CreateAsync(entry.Name, content, default));
        }
    }

    public void Dispose() => _scene.Dispose();

    [Scenario]
    public void Format_7_is_listed_and_verified_without_its_key()
    {
        var newest = Done(BackupVerifier.RunAsync(_scene.Storage, null, default));

        Assert.Equal(7, newest.Manifest.Format);
        Assert.Equal(2, newest.ToInfo().Keys);
        Assert.Single(_scene.Covered);
    }

    [Scenario]
    public void Format_7_restores_its_keys_and_its_redacted_definitions()
    {
        _scene.UserKey = Key;
        var first = _scene.Covered.Single().From;

        Assert.Equal(["""user/1 {"name":"ada"} 2""", """user/2 {"name":"bob"} 1"""], Restore(first));
        Assert.Equal(["name"], IndexesAt(first));

        Assert.Equal(["""user/1 {"name":"ada"} 2""", """user/3 {"name":"eve"} 1"""], Restore(at: null));
        Assert.Equal(["age", "name"], IndexesAt(at: null));
        Assert.Contains(_scene.Source(at: null).Keyspaces.SelectMany(keyspace => keyspace.Ranges),
            range => range.Keys?.Start == Convert.ToHexStringLower("user/"u8));
    }

    private List<string> Restore(long? at)
    {
        using var target = _scene.NewCluster();
        Done(_scene.RestoreAsync(target, at));

        return target.Entries("default").ConvertAll(entry => $"{entry.KeyText} {entry.ValueText} {entry.Version}");
    }

    private List<string> IndexesAt(long? at) =>
        [.. _scene.Source(at).Keyspaces.SelectMany(keyspace => keyspace.Definition.Indexes ?? [])
            .Select(index => index.Name).Order(StringComparer.Ordinal)];
}
