using KvStore.Testing;
using Samples;

await using var node = await KvTestCluster.StartAsync();
var office = new BoxOffice(node.Client);
var tenMinutes = TimeSpan.FromMinutes(10);

Console.WriteLine($"ann holds 7A for a second: {await office.HoldAsync("7A", "ann", TimeSpan.FromSeconds(1))}");
while (!await office.HoldAsync("7A", "bob", tenMinutes)) await Task.Delay(200);
Console.WriteLine("her hold has expired, and bob holds 7A");
Console.WriteLine($"ann buys: {await office.BuyAsync("7A", "ann")}");
Console.WriteLine($"bob buys: {await office.BuyAsync("7A", "bob")}");
Console.WriteLine($"zoe holds 7A: {await office.HoldAsync("7A", "zoe", tenMinutes)}");
Console.WriteLine($"the owner is {await office.OwnerAsync("7A")}");
