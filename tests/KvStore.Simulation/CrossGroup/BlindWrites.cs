using KvStore.Simulation.Clients;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.Simulation.CrossGroup;

/// <summary>
/// A workload of plain puts, plain deletes and transactions that write a few keys in all ranges without reading them
/// first. Both branches of each transaction write, so a repeated or partial commit always shows in the history.
/// </summary>
internal sealed class BlindWrites(IReadOnlyList<string> prefixes, int keysPerPrefix)
{
    public async Task RunAsync(SimulatedClient client)
    {
        var caller = new CrossGroupCaller(client);
        while (!client.IsOver && !client.Run.IsHalted)
        {
            await client.Run.CrossGroup.Pace.WaitAsync(client);
            await (client.Random.Next(10) switch
            {
                0 => caller.DeleteAsync(PickKey(client)),
                1 or 2 => caller.PutAsync(PickKey(client), "plain"),
                _ => (Task)caller.TransactAsync(NewTransaction(client)),
            });
        }
    }

    private Transaction NewTransaction(SimulatedClient client)
    {
        var transaction = new Transaction();
        for (var compares = client.Random.Next(3); compares > 0; compares--)
            transaction.Compares.Add(Steps.Exists(PickKey(client)));
        transaction.Success.AddRange(NewBranch(client));
        if (transaction.Compares.Count > 0) transaction.Failure.AddRange(NewBranch(client));
        return transaction;
    }

    private List<TransactionOperation> NewBranch(SimulatedClient client) =>
    [
        .. Enumerable.Range(0, 2 + client.Random.Next(2)).Select(_ => PickKey(client)).Distinct()
            .Select(key => client.Random.Chance(25) ? Steps.Delete(key) : Steps.Put(key, "blind")),
    ];

    private string PickKey(SimulatedClient client) =>
        $"{client.Random.Pick(prefixes)}{client.Random.Next(keysPerPrefix)}";
}
