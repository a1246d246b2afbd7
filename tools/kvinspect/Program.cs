using KvStore.Inspect;
using KvStore.Storage.Encryption;
using KvStore.Storage.FileSystem;

InspectOptions? options = InspectOptions.Parse(args, Console.Out, Console.Error, out int exitCode);
if (options is null) return exitCode;
IFileSystem files = FileSystems.ForThisPlatform();
try
{
    string dataDirectory = Path.GetFullPath(Path.Combine(options.Directory, ".."));
    MasterKey[] keys = options.KeyFile is { } file ? [MasterKey.ReadFile(file, file)] : [];
    if (EncryptedFileSystem.IsEncrypted(files, dataDirectory))
        files = EncryptedFileSystem.OpenUnchanged(files, dataDirectory, keys);
}
catch (Exception unusable) when (unusable is EncryptionKeyException or IOException)
{
    Console.Error.WriteLine($"kvinspect: {unusable.Message}; try --help");
    return unusable is IOException ? InspectOptions.ExitCorrupt : InspectOptions.ExitUsage;
}

return new WalInspection(files, options, Console.Out, Console.Error).Run();
