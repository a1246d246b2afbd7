using System.IO.Compression;
using System.Security.Cryptography;
using System.Text;
using System.Text.Json;
using KvStore.Backup;
using KvStore.Backup.Catalog;
using KvStore.Backup.Continuous;
using KvStore.Backup.Encryption;
using KvStore.Backup.Files;
using KvStore.Backup.Restores;
using KvStore.Client;
using KvStore.Tests;
using ZstdSharp;
using static KvStore.Cli.Tests.SimulatedBackups.BackupScene;

namespace KvStore.Cli.Tests.SimulatedBackups;

/// <summary>
/// Tests the readers of backup files with seeded random mutations. Checksums reject almost every mutation of the stored
/// bytes, so the tests also mutate the content of each inner layer and store it with valid checksums.
/// </summary>
public sealed class BackupMutationTests : IDisposable
{
    private static readonly byte[] UserKey = new byte[BackupKey.Bytes];

    private static readonly byte[][] Tokens =
    [
        .. ((string[])["null,", "[]", "{}", "-", "99999999999", "\"", "\\ud800", "../", "\n", "e999"])
            .Select(Encoding.UTF8.GetBytes),
    ];

    private readonly BackupScene _scene = new(1);

    public void Dispose() => _scene.Dispose();

    [Scenario("manifest.json", false)]
    [Scenario("manifest.json", true)]
    [Scenario("0000000003.json", false)]
    [Scenario("0000000003.json", true)]
    public void A_mutated_manifest_is_refused_or_harmless(string file, bool encrypted)
    {
        var (name, _, key) = Prepare(file, encrypted);
        var stored = _scene.Storage.Files[name];
        Check(stored, bytes => ReadAll(name, bytes));
        using var envelope = JsonDocument.Parse(stored);
        Check(Encoding.UTF8.GetBytes(envelope.RootElement.GetProperty("manifest").GetRawText()),
            text => ReadAll(name, ManifestEnvelope.Seal(text, key)));
    }

    [Scenario("000001.jsonl.zst", false)]
    [Scenario("000001.jsonl.zst", true)]
    [Scenario("leases.jsonl.zst", false)]
    [Scenario("users.zst", true)]
    [Scenario("0000000003.jsonl.zst", false)]
    [Scenario("0000000003.jsonl.zst", true)]
    public void A_mutated_data_file_is_refused_or_harmless(string file, bool encrypted)
    {
        var (name, source, key) = Prepare(file, encrypted);
        var stored = _scene.Storage.Files[name];
        var text = new BackupFileContent(name, stored).ReadBytes(key);
        using var compressor = new Compressor();
        Check(stored, bytes => Parse(name, bytes));
        Check(compressor.Wrap(text).ToArray(), compressed => Parse(name, Encrypt(compressed)));
        Check(text, lines => Parse(name, Encrypt(compressor.Wrap(lines).ToArray())));
        Check(Gzip(text), compressed => Parse("format-1.gz", Encrypt(compressed)));

        byte[] Encrypt(byte[] bytes) => key is null ? bytes : FileCipher.Encrypt(bytes, key);

        void Parse(string path, byte[] bytes)
        {
            var content = new BackupFileContent(path, bytes);
            if (file == BackupFormat.UsersFile) content.ReadBytes(key);
            else if (file == BackupFormat.LeasesFile)
                foreach (var lease in content.ReadLines(key, BackupLease.Read)) lease.RemainingAt(_scene.GetUtcNow());
            else if (name.StartsWith("log/", StringComparison.Ordinal))
                SegmentLines.Read(content, key, source.Last!, source.Full, _ => RecoveryPointFilter.Everything,
                    long.MaxValue);
            else _ = content.ReadEntries(key, "default").Count();
        }
    }

    [Scenario]
    public void A_manifest_with_null_in_a_list_of_names_is_not_well_formed()
    {
        var (_, source, _) = Prepare("manifest.json", encrypted: false);
        Assert.False((source.Full with { MissingKeyspaces = [null!] }).IsWellFormed());
        Assert.False((source.Full with { PredecessorIds = [null!] }).IsWellFormed());
        Assert.False(new PreviousLog(BackupFolder.NameAt(default), Last: 1, [null!]).IsWellFormed());
    }

    [Scenario]
    public void A_small_file_cannot_expand_without_limit()
    {
        using var compressor = new Compressor();
        var frame = compressor.Wrap(new byte[1 << 20]).ToArray();
        var content =
            new BackupFileContent("bomb.zst", [.. Enumerable.Repeat(frame, 10_000).SelectMany(bytes => bytes)]);
        Func<object>[] reads = [() => content.ReadBytes(null), () => content.ReadLines(null, _ => 0).Sum()];
        foreach (var read in reads)
            Assert.Contains("longer than 64 MiB", Assert.Throws<KvBackupException>(read).Message,
                StringComparison.Ordinal);
    }

    [Scenario(0)]
    [Scenario(65_536)]
    [Scenario(131_073)]
    public void An_encrypted_file_cannot_be_cut_at_a_chunk_boundary(int length)
    {
        var key = BackupKey.Generate(UserKey);
        var file = FileCipher.Encrypt(new byte[length], key);
        Assert.Equal(new byte[length], FileCipher.Decrypt(file, key));
        for (var end = 32 + 65_552; end < file.Length; end += 65_552)
            Assert.Throws<AuthenticationTagMismatchException>(() => FileCipher.Decrypt(file.AsSpan(0, end), key));
    }

    private static void Check(byte[] valid, Action<byte[]> parse) =>
        new Mutations(valid) { Count = TestSize.Of(50, 150), Tokens = Tokens }.Check(parse,
            error => error is KvBackupException && !error.Message.Contains('\n', StringComparison.Ordinal));

    private static byte[] Gzip(byte[] text)
    {
        using var compressed = new MemoryStream();
        using (var zip = new GZipStream(compressed, CompressionLevel.Fastest)) zip.Write(text);
        return compressed.ToArray();
    }

    /// <summary>Stores a full backup and a log, both with keys, a lease and users.</summary>
    private (string Name, RestoreSource Source, BackupKey? Key) Prepare(string file, bool encrypted)
    {
        _scene.UserKey = encrypted ? UserKey : null;
        var lease = Done(_scene.Cluster.GrantAsync(TimeSpan.FromHours(1), "default", "a", default));
        for (var step = 0; step < 3; step++)
        {
            _scene.Cluster.Users = [1, 2, (byte)step];
            Done(_scene.Cluster.PutAsync("default", "a", new byte[] { 0xFF },
                new KvWriteOptions { Lease = lease }, default));
            _scene.Save(1);
        }
        var source = _scene.Source(null);
        var name = _scene.Storage.Files.Keys.Single(found => Path.GetFileName(found) == file);
        return (name, source, name.StartsWith("log/", StringComparison.Ordinal) ? source.LogKey : source.Key);
    }

    /// <summary>Replaces a manifest, and runs everything that interprets manifests.</summary>
    private void ReadAll(string name, byte[] content)
    {
        _scene.Storage.Files[name] = content;
        var catalog = Done(BackupCatalog.ReadAsync(_scene.Storage, default));
        Done(BackupListing.CreateAsync(catalog, _scene.Notices, default));
        Done(BackupListing.ListWindowsAsync(_scene.Storage, catalog, _scene.UserKey, _scene.Notices, default));
        _scene.Prune(new KvPruneOptions { DryRun = true }, _scene.GetUtcNow());
        var source = _scene.Source(null);
        _ = (source.Describe(), source.ToResult(0));
        foreach (var segment in source.ReadBackwardsAsync(default).ToBlockingEnumerable())
            Done(source.ReadAsync(segment, default));
        Done(BackupVerifier.RunAsync(_scene.Storage, _scene.UserKey, default));
    }
}
