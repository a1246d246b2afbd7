using System.Security.Cryptography;
using KvStore.Testing;
using Samples;

await using var node = await KvTestCluster.StartAsync();
var files = new FileStore(node.Client);

var original = RandomNumberGenerator.GetBytes(5_000_000);
await files.WriteAsync("report.pdf", new MemoryStream(original));

var copy = new MemoryStream();
Console.WriteLine($"found: {await files.ReadAsync("report.pdf", copy)}");
Console.WriteLine($"bytes: {copy.Length}, identical: {copy.ToArray().SequenceEqual(original)}");
Console.WriteLine($"another name is found: {await files.ReadAsync("missing.pdf", Stream.Null)}");
