using System.CommandLine;
using System.CommandLine.Parsing;

namespace KvStore.Cli.Commands;

/// <summary><c>etcd</c>, the commands for users of the etcd API.</summary>
internal static class EtcdCommand
{
    public static Command Build(CommandBuilder builder)
    {
        var command = CommandBuilder.New("etcd", "Migrates data from etcd.", "kvctl etcd migrate --status");
        command.Add(MigrateCommand.Build(builder));
        command.Add(EtcdRestoreCommand.Build(builder));
        return command;
    }

    /// <summary>
    /// Returns the keyspace given with --keyspace, or else "etcd". The default keyspace of the other commands is not
    /// used, because it is not an etcd keyspace.
    /// </summary>
    public static string KeyspaceOf(ParseResult parsed, CommandContext context) =>
        parsed.GetResult("--keyspace") is OptionResult { Implicit: false } ? context.Keyspace : "etcd";
}
