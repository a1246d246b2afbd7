using KvStore.Storage.FileSystem;

namespace KvStore.Server.Salvage;

/// <summary>The directory to which a salvage writes.</summary>
/// <param name="Disk">Its file system.</param>
/// <param name="Path">Its path.</param>
/// <param name="Key">The data key of all its files, which the node's master key wraps, or null for plain text.</param>
internal sealed record SalvageOutput(IFileSystem Disk, string Path, BackupKey? Key = null)
{
    /// <summary>The options with which kvctl reads the backup.</summary>
    public string KeyOption => Key is null ? "" : " --key-file MASTER_KEY_FILE";

    /// <summary>Returns the path of a file of JSON lines.</summary>
    public string PathOf(string name) => $"{Path}/{name}{(Key is null ? "" : ".enc")}";

    public JsonLinesFile CreateLines(string name) => new(Disk, PathOf(name), Key);

    /// <summary>Returns the command that imports a file of JSON lines.</summary>
    public string ImportCommand(string name) => Key is null
        ? $"kvctl import --file {PathOf(name)}" : $"{DecryptCommand(name)} | kvctl import";

    public string DecryptCommand(string name) => $"KvStore.Server salvage --decrypt {PathOf(name)} --config FILE";
}
