// The client of tests/scripts/transfers.sh. It runs against the endpoints in its argument until standard input closes.
using KvStore.Client;
using KvStore.Transfers;

var options = new KvClientOptions { Timeout = TimeSpan.FromMinutes(1), ConnectTimeout = TimeSpan.FromMinutes(1) };
await using var client = await KvClient.ConnectAsync(args[0], options);
// Without a pause, the callers use all CPU time that they can get.
var pause = TimeSpan.FromMilliseconds(Environment.GetEnvironmentVariable("KV_TEST_SIZE") == "full" ? 0 : 400);
await new Bank(client, pause).RunAsync(stop: Task.Run(Console.ReadLine), Console.Out);
