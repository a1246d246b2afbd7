using System.Collections;
using KvStore.Node;
using KvStore.Server.Configuration;
using KvStore.Server.Encryption;
using KvStore.Storage.Encryption;
using KvStore.Storage.Engine.Faster;
using KvStore.Storage.FileSystem;
using KvStore.Storage.Salvage;

namespace KvStore.Server.Salvage;

/// <summary>The command <c>KvStore.Server salvage</c> (docs/internals/formats/salvage.md).</summary>
internal sealed class SalvageCommand(TextWriter output, TextWriter errors)
{
    public const string Name = "salvage";
    public const int Complete = 0, Failed = 1, InvalidUsage = 2, Partial = 3;

    private const string AllowPlaintext = "--allow-plaintext", Decrypt = "--decrypt";

    private const string Help = """
        Usage: KvStore.Server salvage OUTPUT [--allow-plaintext] [--config FILE] [--SETTING VALUE]...
               KvStore.Server salvage --decrypt OUTPUT/NAME.jsonl.enc [--config FILE] [--SETTING VALUE]...

        Extracts the data of a single node that does not start, or whose replica has stopped, into a backup for
        kvctl restore. Stop the node first. Its data directory is only read.

        Pass the node's usual settings. The command uses DataDirectory and the encryption keys.
        OUTPUT is a new or empty directory. It needs space for the uncompressed records.

          OUTPUT/backup               The keys, keyspaces, indexes, leases and users.
          OUTPUT/report.jsonl         The keys and ranges that are lost or may be stale.
          OUTPUT/later-writes.jsonl   Values that clients wrote after a loss, for kvctl import.
          OUTPUT/unassigned-*.jsonl   Keys whose keyspace is unknown, for kvctl import --keyspace.

        The output of an encrypted node is encrypted with its master key, unless you pass --allow-plaintext. Give that
        key to kvctl restore --key-file. The other files then end in .enc, and --decrypt prints them.

        Exit codes:
          0  The backup has every acknowledged write.
          1  The salvage failed.
          2  An argument or a setting is invalid.
          3  The backup is usable, but data is lost or may be stale.

        """;

    /// <summary>The sizes of the record log's pages and files. Tests lower them.</summary>
    public FasterOptions Stores { get; init; } = new();

    /// <param name="arguments">The arguments after the command's name.</param>
    /// <param name="environment">The environment variables.</param>
    /// <returns>The exit code.</returns>
    public int Run(string[] arguments, IDictionary environment)
    {
        if (arguments.Any(argument => argument is "--help" or "-h" or "-?"))
        {
            output.Write(Help);
            return Complete;
        }

        var (allowsPlaintext, decrypts) = (arguments.Contains(AllowPlaintext), arguments.Contains(Decrypt));
        string[] others = [.. arguments.Where(argument => argument is not (AllowPlaintext or Decrypt))];
        if (others is not [[not '-', ..] target, .. var settings])
        {
            errors.WriteLine("salvage needs an output directory as its first argument; see salvage --help");
            return InvalidUsage;
        }

        try
        {
            var options = HomeDirectory.Expand(KvStoreServerOptionsReader.Read(settings, environment),
                directory => Directory.Exists(Path.Combine(directory, "groups")));
            if (!decrypts)
                return Salvage(options, Path.TrimEndingDirectorySeparator(Path.GetFullPath(target)), allowsPlaintext);

            JsonLinesFile.Decrypt(target, NodeEncryption.KeysOf(options, FileSystems.ForThisPlatform()), output);
            return Complete;
        }
        catch (ConfigurationException invalid)
        {
            errors.WriteLine(invalid.Message);
            return InvalidUsage;
        }
        catch (Exception failure) when (failure is IOException or InvalidDataException or UnauthorizedAccessException
            or NodeStartException or EncryptionKeyException)
        {
            errors.WriteLine($"The salvage failed: {failure.Message}");
            return Failed;
        }
    }

    private int Salvage(KvStoreServerOptions options, string target, bool allowsPlaintext)
    {
        var (disk, directory) = (FileSystems.ForThisPlatform(), options.DataDirectory);
        if (!disk.DirectoryExists($"{directory}/groups") && !disk.DirectoryExists($"{directory}/wal"))
            throw new IOException($"{directory} is not a data directory; pass the node's --DataDirectory or --config");
        RequireUsableTarget(disk, directory, target);

        using var held = Lock(disk, directory);
        var keys = NodeEncryption.KeysOf(options, disk);
        var original = EncryptedFileSystem.OpenUnchanged(new UnchangedFileSystem(disk), directory, keys);

        var key = EncryptedFileSystem.IsEncrypted(disk, directory) && !allowsPlaintext ? keys.FirstOrDefault() : null;
        var result = new SalvageOutput(disk, target, key is null ? null : BackupKey.Generate(key.Export()));
        disk.CreateDirectory(target);
        var report = new DirectorySalvage(original, directory, result, Stores)
        {
            ScratchKey = key,
            Stopped = FindLastWrite(directory),
        }.Run();

        report.Print(output, result);
        if (key is not null) output.WriteLine($"\nThe files in {target} are encrypted with the master key {key.Id}.");
        return report.IsComplete ? Complete : Partial;
    }

    /// <summary>
    /// Returns the time at which the node last wrote its WAL, or the current time if that is unknown. Deadlines are
    /// stored in group time, which does not advance while the node is down.
    /// </summary>
    private static DateTimeOffset FindLastWrite(string directory)
    {
        var now = Ambient.Time.GetUtcNow();
        var wal = new DirectoryInfo($"{directory}/wal");
        if (!wal.Exists) return now;

        var newest = wal.GetFiles("*.wal*").Max(segment => (DateTimeOffset?)segment.LastWriteTimeUtc);
        return newest < now ? newest.Value : now;
    }

    private static void RequireUsableTarget(IFileSystem disk, string directory, string target)
    {
        // The WAL and the groups may be links to other volumes.
        string[] originals = [directory, $"{directory}/wal", $"{directory}/groups"];
        if (originals.Any(original => IsInside(target, original)))
            throw new IOException($"{target} is inside the data directory; choose another location");

        var hasEntries = disk.DirectoryExists(target) && disk.List(target) is not ([] or ["lost+found"]);
        if (hasEntries || disk.FileExists(target))
            throw new IOException($"{target} is not empty; choose a new directory");
    }

    private static bool IsInside(string path, string directory)
    {
        var relative = Path.GetRelativePath(ResolveLinks(directory), ResolveLinks(path));
        return !Path.IsPathRooted(relative) && relative.Split(Path.DirectorySeparatorChar)[0] != "..";
    }

    /// <summary>Returns the absolute path without symbolic links. Its last parts need not exist.</summary>
    private static string ResolveLinks(string path)
    {
        var full = Path.TrimEndingDirectorySeparator(Path.GetFullPath(path));
        if (Path.GetDirectoryName(full) is not { } parent) return full;

        var entry = new DirectoryInfo(Path.Combine(ResolveLinks(parent), Path.GetFileName(full)));
        return entry.Exists && entry.ResolveLinkTarget(returnFinalTarget: false) is { } linked
            ? ResolveLinks(linked.FullName) : entry.FullName;
    }

    /// <summary>Keeps a node from starting meanwhile. A missing lock file is not created.</summary>
    private static IDisposable? Lock(IFileSystem disk, string directory)
    {
        var path = $"{directory}/LOCK";
        if (!disk.FileExists(path)) return null;

        IDisposable? held;
        try
        {
            held = disk.TryLock(path);
        }
        catch (IOException)
        {
            // A failing disk is often mounted read-only. This takes the same lock without write access.
            held = new FileStream(path, FileMode.Open, FileAccess.Read, FileShare.None);
        }

        return held ?? throw new IOException($"a node is running on {directory}; stop it first");
    }
}
