using Google.Protobuf;
using KvStore.Simulation.Clients;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.Simulation.Workloads;

/// <summary>Writes bursts of puts, deletes and transactions to the numbered keys of some prefixes.</summary>
internal sealed class BurstWrites(string[] prefixes, int keys)
{
    private const int BurstMax = 12;

    private long _values;

    public async Task RunAsync(SimulatedClient client)
    {
        while (!client.IsOver)
        {
            var prefix = client.Random.Pick(prefixes);
            for (var left = 1 + client.Random.Next(BurstMax); left > 0 && !client.IsOver; left--)
            {
                var key = $"{prefix}{client.Random.Next(keys)}";
                await client.WriteAsync(key, client.Random.Next(100) switch
                {
                    < 4 => DeleteInterval(key, prefix + "\x7F"),
                    < 20 => new Command { Delete = new Delete { Key = ByteString.CopyFromUtf8(key) } },
                    < 75 => new Command
                    {
                        Put = new Put { Key = ByteString.CopyFromUtf8(key), Value = NewValue(client) },
                    },
                    _ => Transaction(client, prefix),
                });
            }
            await client.ThinkAsync();
        }
    }

    private static Command DeleteInterval(string start, string end)
    {
        var delete = new TransactionDelete { Key = ByteString.CopyFromUtf8(start), End = ByteString.CopyFromUtf8(end) };
        return new Command { Transaction = new() { Success = { new TransactionOperation { Delete = delete } } } };
    }

    private ByteString NewValue(SimulatedClient client) => ByteString.CopyFromUtf8($"{client.Number}.{++_values}");

    /// <summary>Writes several keys in one revision, which a watch must deliver together.</summary>
    private Command Transaction(SimulatedClient client, string prefix)
    {
        var transaction = new Transaction();
        foreach (var number in Enumerable.Range(0, keys))
        {
            if (client.Random.Chance(50)) continue;
            var key = ByteString.CopyFromUtf8($"{prefix}{number}");
            transaction.Success.Add(client.Random.Chance(30)
                ? new TransactionOperation { Delete = new TransactionDelete { Key = key } }
                : new TransactionOperation { Put = new TransactionPut { Key = key, Value = NewValue(client) } });
        }
        // Add a put if no key was chosen, because the server refuses an empty transaction.
        if (transaction.Success.Count == 0)
        {
            var put = new TransactionPut { Key = ByteString.CopyFromUtf8($"{prefix}0"), Value = NewValue(client) };
            transaction.Success.Add(new TransactionOperation { Put = put });
        }
        return new Command { Transaction = transaction };
    }
}
