using System.CommandLine;

namespace KvStore.Cli.Commands;

/// <summary><c>etcd</c>, the commands for users of the etcd API.</summary>
internal static class EtcdCommand
{
    public static Command Build(CommandBuilder builder)
    {
        var command = CommandBuilder.New("etcd", "Migrates data from etcd.", "kvctl etcd migrate --status");
        command.Add(MigrateCommand.Build(builder));
        return command;
    }
}
