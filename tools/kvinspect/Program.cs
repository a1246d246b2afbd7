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
        var node = new DirectoryInfo(options.Directory) switch
        {
            { Name: "wal", Parent: var parent } => parent,
            { Parent.Parent: { Name: "groups", Parent: var parent } } => parent,
            _ => null,
        };
        files = node is not null
            ? EncryptedFileSystem.OpenUnchanged(files, node.FullName, keys)
            : throw new EncryptionKeyException(
                $"{options.Directory} is encrypted, so it must be in its place in a data directory with the KEYRING");
    }

    if (StoreInspection.IsStore(files, options.Directory))
        return new StoreInspection(files, options.Directory, Console.Out, Console.Error).Run();
}
catch (Exception unusable) when (unusable is EncryptionKeyException or IOException)
{
    Console.Error.WriteLine($"kvinspect: {unusable.Message}; try --help");
    return unusable is IOException ? InspectOptions.ExitCorrupt : InspectOptions.ExitUsage;
}

return new WalInspection(files, options, Console.Out, Console.Error).Run();
