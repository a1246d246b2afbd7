// The .NET side of tests/clients/test_scenarios.py.
//   enqueue CONNECTION QUEUE PAYLOAD    adds a job
//   tuples FILE                         prints the tuple key of each value in tests/clients/tuple-keys.json
using System.Globalization;
using System.Text.Json;
using KvStore.Client;
using KvStore.Client.Recipes;

if (args is ["enqueue", var connection, var queue, var payload])
{
    await using var client = await KvClient.ConnectAsync(connection);
    await new KvWorkQueue(client, queue).EnqueueAsync(payload);
    return;
}
using var examples = JsonDocument.Parse(await File.ReadAllBytesAsync(args[1]));
foreach (var example in examples.RootElement.GetProperty("values").EnumerateArray())
    Console.WriteLine(KvKey.Of("n", Parse(example[0].GetString()!, example[1].GetString()!)).ToString());

static KvKeyPart Parse(string type, string text) => type switch
{
    "bool" => bool.Parse(text),
    "date" => DateOnly.Parse(text, CultureInfo.InvariantCulture),
    "double" => double.Parse(text, CultureInfo.InvariantCulture),
    "uuid" => Guid.Parse(text),
    "integer" when text.StartsWith('-') => long.Parse(text, CultureInfo.InvariantCulture),
    "integer" => ulong.Parse(text, CultureInfo.InvariantCulture),
    "decimal" => decimal.Parse(text, CultureInfo.InvariantCulture),
    "time" => DateTimeOffset.Parse(text, CultureInfo.InvariantCulture),
    "bytes" => Convert.FromHexString(text),
    _ => text,
};
