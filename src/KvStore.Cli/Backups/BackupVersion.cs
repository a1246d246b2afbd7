using KvStore.Client;

namespace KvStore.Cli.Backups;

/// <summary>The cluster version that holds history and takes restores.</summary>
internal static class BackupVersion
{
    private const int Needed = 2;

    /// <exception cref="CommandException">The cluster has an earlier one.</exception>
    public static void Require(KvClusterMap map, string what)
    {
        if (map.ClusterVersion < Needed)
            throw new CommandException(ExitCode.Error,
                $"the cluster has version {map.ClusterVersion}; {what} from version {Needed} on: kvctl cluster upgrade");
    }
}
