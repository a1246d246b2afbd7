using System.CommandLine;
using KvStore.Cli.Output;

namespace KvStore.Cli.Commands;

/// <summary>Lists locks. It is not <c>lock list</c>, because that command line acquires a lock named "list".</summary>
internal static class LocksCommand
{
    public static Command Build(CommandBuilder builder) => builder.Runs(
        CommandBuilder.New("locks",
            "Lists the locks and elections with their holders, fencing tokens and numbers of waiters.", "kvctl locks"),
        (_, context, token) => context.WithClientAsync(async client =>
        {
            var rows = new List<object?[]>();
            await foreach (var held in client.Locks.ListAsync(token))
                rows.Add([held.Name, held.Holder?.Lease.ToString(), held.Holder?.Value.Memory, held.FencingToken,
                    held.WaitingCount]);
            context.Print(CommandOutput.List(["lock", "holder", "value", "token", "waiting"], rows));
        }, token));
}
