using KvStore.Testing;
using Samples;

await using var node = await KvTestCluster.StartAsync();
var ledger = new Ledger(node.Client);

await ledger.PayAsync("deposit-1", new Payment(Ledger.Bank, "ann", 100));
Console.WriteLine($"first request: {await ledger.PayAsync("order-17", new Payment("ann", "zoe", 70))}");
Console.WriteLine($"repeated request: {await ledger.PayAsync("order-17", new Payment("ann", "zoe", 70))}");
Console.WriteLine($"another order: {await ledger.PayAsync("order-18", new Payment("ann", "zoe", 70))}");
Console.WriteLine($"ann: {await ledger.BalanceAsync("ann")}, zoe: {await ledger.BalanceAsync("zoe")}");
Console.WriteLine($"the books balance: {await ledger.AuditAsync()}");
