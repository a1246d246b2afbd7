using KvStore.Client.Recipes;
using KvStore.Testing;
using Samples;

Dictionary<string, string> pages = new()
{
    ["/"] = "Our orchard grows <a href='/apples'>apples</a> and <a href='/pears'>pears</a>.",
    ["/apples"] = "Apples keep longer than <a href='/pears'>pears</a>. <a href='/'>Home</a>",
    ["/pears"] = "Pears ripen after <a href='/peaches'>peaches</a>. <a href='/#top'>Home</a>",
};
await using var site = await MockSite.StartAsync(pages.GetValueOrDefault);
await using var node = await KvTestCluster.StartAsync();
var limiter = new KvRateLimiter(node.Client, "site", permits: 5, window: TimeSpan.FromSeconds(1));
using var crawler = new Crawler(node.Client, site.Address, limiter);

await crawler.VisitAsync("/");
await crawler.CrawlAsync(workers: 4);
Console.WriteLine($"indexed {await crawler.CountIndexedAsync()} pages");
await foreach (var broken in crawler.ListBrokenAsync())
    Console.WriteLine($"gave up on {broken.Payload} after {broken.Attempts} attempts");
foreach (var prefix in (string[])["app", "peac"])
    Console.WriteLine($"{prefix}*: {string.Join(", ", await crawler.Index.SearchAsync(prefix))}");
