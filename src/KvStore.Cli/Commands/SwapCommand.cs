using System.CommandLine;
using KvStore.Cli.Output;
using KvStore.Client;

namespace KvStore.Cli.Commands;

internal static class SwapCommand
{
    /// <summary>A null <see cref="Value"/> deletes the key.</summary>
    internal sealed record Options(KvBytes Key, KvExpectation Expected, KvBytes? Value)
    {
        public KvWriteOptions Write { get; init; } = new();
    }

    public static Command Build(CommandBuilder builder)
    {
        var key = new BytesArgument<string>("KEY") { Description = "The key to compare and write" };
        var values = new BytesArgument<string[]>("VALUES")
        {
            Description = "The expected and the new value. Omit the expected value with --absent or --revision, and "
                + "the new value with --delete",
            Arity = new ArgumentArity(0, 2),
        };
        var absent = new Option<bool>("--absent") { Description = "Require that the key does not exist" };
        var revision = new Option<ulong?>("--revision")
        {
            Description = "Require that the key's modification revision is N", HelpName = "N",
        };
        var delete = new Option<bool>("--delete") { Description = "Delete the key instead of writing it" };
        var command =
            CommandBuilder.New("cas",
                "Writes a key only if it has the expected value or revision (compare-and-swap). Prints the revision of "
                + "the write. On a mismatch, reports the current value and exits with code 4.",
            "kvctl put color red && kvctl cas color red blue");
        command.Add(key);
        command.Add(values);
        command.Add(absent);
        command.Add(revision);
        command.Add(delete);
        var fence = FenceOption.On(command);
        var ttl = TtlOptions.On(command);
        return builder.Runs(command, (parsed, context, token) =>
            RunAsync(
                Read(context.Keys.Read(parsed.GetValue(key)!), parsed.GetValue(values) ?? [], parsed.GetValue(absent),
                    parsed.GetValue(revision), parsed.GetValue(delete)) with
                {
                    Write = ttl.AddTo(new KvWriteOptions { Fence = fence.Read(parsed) }, parsed),
                }, context, token));
    }

    /// <exception cref="CommandException">The combination of arguments is invalid.</exception>
    internal static Options Read(KvBytes key, string[] values, bool absent, ulong? revision, bool delete)
    {
        if (absent && revision is not null)
            throw new CommandException(ExitCode.Usage, "cas: --absent cannot be combined with --revision");
        if (absent && delete)
            throw new CommandException(ExitCode.Usage, "cas: --absent cannot be combined with --delete");
        var byValue = !absent && revision is null;
        var wanted = (byValue ? 1 : 0) + (delete ? 0 : 1);
        if (values.Length != wanted)
        {
            var expected =
                string.Join(' ',
                    new[] { byValue ? "EXPECTED" : null, delete ? null : "NEW" }.Where(v => v is not null));
            throw new CommandException(ExitCode.Usage,
                $"cas: expected {(expected.Length > 0 ? expected : "nothing")} after the key, but got {values.Length} "
                + $"{(values.Length == 1 ? "value" : "values")}");
        }
        var expectation = absent ? KvExpectation.Absent
            : revision is { } number ? KvExpectation.ModRevision(number)
                : KvExpectation.Value(ByteText.Bytes(values[0]));
        return new Options(key, expectation, delete ? (KvBytes?)null : ByteText.Bytes(values[^1]));
    }

    internal static async Task<ExitCode> RunAsync(Options options, CommandContext context,
        CancellationToken cancellationToken)
    {
        await using var client = await context.ConnectAsync(cancellationToken);
        var result = options.Value is { } value
            ? await client.CompareAndSwapAsync(options.Key, options.Expected, value, options.Write, cancellationToken)
            : await client.CompareAndDeleteAsync(options.Key, options.Expected, options.Write, cancellationToken);
        if (result.Swapped)
        {
            context.Print(WriteResults.Revision(result.Revision, ("swapped", true)));
            return ExitCode.Ok;
        }
        context.Console.Error.WriteLine(result.Current is { } current
            ? $"kvctl: compare failed: '{context.Show(options.Key)}' is '{Printers.Show(current.Value.Memory)}' at "
                + $"revision {current.ModRevision}"
            : $"kvctl: compare failed: key '{context.Show(options.Key)}' does not exist");
        return ExitCode.CompareFailed;
    }
}
