using System.CommandLine;
using KvStore.Cli.Exchange;
using KvStore.Client;
using KvStore.Client.History;
using KvStore.Client.Indexes;
using KvStore.Shared.Platform;

namespace KvStore.Cli.Commands;

internal static class ExportCommand
{
    internal enum Keyspaces
    {
        One,
        All,
    }

    /// <param name="Prefix">The prefix of the keys, after that of the connection string.</param>
    private sealed record Selection(KvBytes Prefix, Keyspaces Keyspaces, bool HasIndexes);

    public static Command Build(CommandBuilder builder)
    {
        var prefix = new PrefixArgument("Export only keys with this prefix");
        var all = new Option<bool>("--all-keyspaces")
        {
            Description = "Export all keyspaces, and include the keyspace in each line",
        };
        var file = new Option<string?>("--file")
        {
            Description = "Write to this new file, which only you can read (0600), instead of standard output",
            HelpName = "FILE",
        };
        var noIndexes = new Option<bool>("--no-indexes") { Description = "Export only keys" };
        var command =
            CommandBuilder.New("export",
                "Prints keys and values as JSON Lines, one key per line, in the format that kvctl import reads. All "
                + "keys are read from one snapshot. The indexes of the exported prefix follow in lines of their own.",
                "kvctl export user/");
        prefix.AddTo(command);
        command.Add(all);
        command.Add(file);
        command.Add(noIndexes);
        return builder.Runs(command, (parsed, context, token) =>
        {
            var selection = new Selection(context.Keys.Read(prefix.Read(parsed) ?? ""),
                parsed.GetValue(all) ? Keyspaces.All : Keyspaces.One, HasIndexes: !parsed.GetValue(noIndexes));
            return parsed.GetValue(file) is { } path ? RunToFileAsync(selection, path, context, token)
                : RunAsync(selection, context.Console.Output, context, token);
        });
    }

    /// <summary>Exports to a file. If the export fails, the file is deleted, because it would look complete.</summary>
    private static async Task<ExitCode> RunToFileAsync(Selection selection, string path, CommandContext context,
        CancellationToken cancellationToken)
    {
        if (Path.Exists(path))
            throw new CommandException(ExitCode.Error, $"{path} already exists. Delete it, or choose another name.");
        await using var file = PrivateFiles.CreateNew(path);
        try
        {
            return await RunAsync(selection, file, context, cancellationToken);
        }
        catch
        {
            File.Delete(path);
            throw;
        }
    }

    private static async Task<ExitCode> RunAsync(Selection selection, Stream destination, CommandContext context,
        CancellationToken cancellationToken)
    {
        // A snapshot has full keys, so the prefix of the connection string is added here and removed from each key.
        var hidden = ByteText.Bytes(context.Prefix);
        await using var client = await (context with { Prefix = "" }).ConnectAsync(cancellationToken);
        var all = selection.Keyspaces == Keyspaces.All
            ? await ConfirmedKeyspaces.ReadAsync(client, cancellationToken) : null;
        var scope = new KvSnapshotScope(all?.LiveNames ?? [context.Keyspace],
            KvRange.Prefix((byte[])[.. hidden, .. selection.Prefix.Span]));

        // An index that is created after the snapshot might not accept its records, so the list comes first.
        List<(string Keyspace, KvIndexDefinition Index)> indexes = [];
        foreach (var name in selection.HasIndexes ? scope.Keyspaces : [])
        {
            var listed = await IndexTransfer.ListAsync(client.WithPrefix(context.Prefix).Keyspace(name),
                selection.Prefix, context.Console.Error, cancellationToken);
            indexes.AddRange(listed.Select(index => (name, index)));
        }

        var output = new BufferedStream(destination, 1 << 16);
        using var lines = new EntryLineWriter(output, context.Keys, Ambient.Time);
        await new ExportReader(client, context.Console.Error).ReadAsync(scope,
            (name, entry) => lines.Write(Shown(name), entry with { Key = entry.Key.Memory[hidden.Length..] }),
            cancellationToken);
        foreach (var (name, index) in indexes) lines.Write(Shown(name), index);
        await output.FlushAsync(cancellationToken);
        return ExitCode.Ok;

        string? Shown(string keyspace) => selection.Keyspaces == Keyspaces.All ? keyspace : null;
    }
}
