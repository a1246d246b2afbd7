using KvStore.Inspect;
using KvStore.Storage.Encryption;
using KvStore.Storage.FileSystem;

InspectOptions? options = InspectOptions.Parse(args, Console.Out, Console.Error, out int exitCode);
if (options is null) return exitCode;
IFileSystem files = FileSystems.ForThisPlatform();
try
{
    MasterKey[] keys = options.KeyFile is { } file ? [MasterKey.ReadFile(file, file)] : [];
    if (files.DirectoryExists(options.Directory)
        && files.List(options.Directory).Any(name => DataKey.Split(name).Suffix != ""))
    {
        var log = new DirectoryInfo(options.Directory);
        files = log is { Name: "wal", Parent: { } parent }
            ? EncryptedFileSystem.OpenUnchanged(files, parent.FullName, keys)
            : throw new EncryptionKeyException(
                $"{options.Directory} is encrypted, so it must be named 'wal' and have the node's KEYRING beside it");
    }
}
catch (Exception unusable) when (unusable is EncryptionKeyException or IOException)
{
    Console.Error.WriteLine($"kvinspect: {unusable.Message}; try --help");
    return unusable is IOException ? InspectOptions.ExitCorrupt : InspectOptions.ExitUsage;
}

return new WalInspection(files, options, Console.Out, Console.Error).Run();
