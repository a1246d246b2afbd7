using KvStore.Testing;
using Samples;

await using var node = await KvTestCluster.StartAsync();
var graph = new PermissionGraph(node.Client);

await graph.JoinAsync("ann", "backend");
await graph.JoinAsync("backend", "engineering");
await graph.GrantAsync("engineering", "read", "roadmap");
Console.WriteLine($"ann may read: {await graph.CheckAsync("ann", "read", "roadmap")}");
Console.WriteLine($"ann may write: {await graph.CheckAsync("ann", "write", "roadmap")}");

await graph.LeaveAsync("ann", "backend");
Console.WriteLine($"after leaving, ann may read: {await graph.CheckAsync("ann", "read", "roadmap")}");
