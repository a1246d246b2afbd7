// The client of tests/scripts/transfers.sh. It runs against the endpoints in its argument until standard input closes.
using KvStore.Client;
using KvStore.Transfers;

var options = new KvClientOptions { Timeout = TimeSpan.FromMinutes(1), ConnectTimeout = TimeSpan.FromMinutes(1) };
await using var client = await KvClient.ConnectAsync(args[0], options);
await new Bank(client).RunAsync(stop: Task.Run(Console.ReadLine), Console.Out);
