using KvStore.Node;
using KvStore.Storage.FileSystem;

namespace KvStore.Server.Hosting;

/// <summary>
/// Looks before anything opens whether the process may read and write what a data directory holds: a store would take a
/// file of another user, as a restore by root leaves it, for damage.
/// </summary>
internal static class DataAccess
{
    /// <exception cref="NodeStartException">The first file that cannot be opened.</exception>
    public static void Check(IFileSystem files, string directory)
    {
        try
        {
            if (files.DirectoryExists(directory)) CheckAll(files, directory);
        }
        catch (IOException e)
        {
            throw new NodeStartException(
                $"the data directory {directory} cannot be used: {e.Message}; the directory and all its files must "
                + "belong to the user that runs the node", e);
        }
    }

    private static void CheckAll(IFileSystem files, string directory)
    {
        foreach (var name in files.List(directory))
        {
            // The root of an ext4 volume contains this directory, which belongs to root.
            if (name == "lost+found") continue;
            var path = $"{directory}/{name}";
            if (files.DirectoryExists(path)) CheckAll(files, path);
            else files.Open(path, FileOpen.OpenExisting).Dispose();
        }
    }
}
