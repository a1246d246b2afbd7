using System.CommandLine;
using System.Text;
using KvStore.Cli.Exchange;
using KvStore.Cli.Output;
using KvStore.Client;

namespace KvStore.Cli.Commands;

internal static class ImportCommand
{
    public static Command Build(CommandBuilder builder)
    {
        var command =
            CommandBuilder.New("import",
                "Imports keys from standard input, as printed by kvctl export, etcdctl get -w json or consul kv "
                + "export. Prints the number of keys. Other keys are not changed, and a failed import can be repeated. "
                + "Lines without a keyspace go to --keyspace.", "kvctl export user/ | kvctl import --keyspace etcd");
        return builder.Runs(command, (_, context, token) => RunAsync(context, token));
    }

    internal static async Task<ExitCode> RunAsync(CommandContext context, CancellationToken cancellationToken)
    {
        var reader = new ImportReader(context.Console.Input, context.Keys);
        await using var client = await context.ConnectAsync(cancellationToken, KvTransport.Bulk);
        var writer = new ImportWriter(client, context.Keyspace);
        try
        {
            try
            {
                await foreach (var entry in reader.ReadAsync(cancellationToken))
                    await writer.AddAsync(entry, cancellationToken);
            }
            finally
            {
                // Entries that precede an invalid line are still written.
                await writer.FlushAsync(cancellationToken);
            }
        }
        catch (Exception e) when (e is CommandException or IOException or OperationCanceledException)
        {
            context.Console.Error.WriteLine($"kvctl: {writer.Written} keys were written before the import failed");
            throw;
        }
        context.Print(
            new CommandOutput
            {
                Columns = ["imported"], Rows = [[writer.Written]], IsList = false,
                Text = Encoding.UTF8.GetBytes($"{writer.Written}\n"),
            });
        if (writer.HadLease > 0)
            context.Console.Error.WriteLine(
                $"kvctl: {writer.HadLease} of the keys had a lease; they were imported without it and will not expire");
        if (writer.HadFlags > 0)
            context.Console.Error.WriteLine(
                $"kvctl: {writer.HadFlags} of the keys had Consul flags; they were imported without them");
        return ExitCode.Ok;
    }
}
