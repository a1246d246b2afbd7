using System.Collections.Concurrent;
using KvStore.Client.Recipes;
using Samples;

namespace KvStore.Samples.Tests;

public sealed class CrawlerTests(FailingCluster cluster) : IClassFixture<FailingCluster>
{
    private const int Permits = 100_000, LinksAhead = 6;

    [Fact]
    [Trait("Category", "Long")]
    public async Task Each_page_is_enqueued_and_indexed_once_while_a_node_is_killed()
    {
        // Each page links to its neighbours, so several workers discover the same links. The site has no last page
        // until the test sets lastPage below.
        var lastPage = int.MaxValue;
        await using var site = await MockSite.StartAsync(path =>
        {
            var page = int.Parse(path[1..]);
            var links = Enumerable.Range(page - 2, LinksAhead + 3).Where(other => other >= 0 && other <= lastPage);
            return $"common only{page}x " + string.Concat(links.Select(other => $"<a href='/{other}'></a>"));
        });
        var limiter = new KvRateLimiter(cluster.Client, "site", Permits, TimeSpan.FromHours(1));
        using var crawler = new Crawler(cluster.Client, site.Address, limiter);
        await crawler.VisitAsync("/0");

        await cluster.RunWhileLeaderIsKilledAsync("queue/", async _ =>
        {
            while (!await crawler.CrawlNextAsync()) continue;
        });
        // Between steps, the index holds exactly the pages whose jobs were completed.
        Assert.Equal(await crawler.CountIndexedAsync(), (await crawler.Index.SearchAsync("comm")).Count);
        lastPage = site.Requests.Max(path => int.Parse(path[1..])) + LinksAhead;
        await crawler.CrawlAsync(workers: 4);

        var paths = Enumerable.Range(0, lastPage + 1).Select(page => $"/{page}").ToList();
        Assert.Equal(paths.Count, await crawler.CountIndexedAsync());
        Assert.Equal(paths.Order(StringComparer.Ordinal), await crawler.Index.SearchAsync("comm"));
        foreach (var path in paths) Assert.Equal([path], await crawler.Index.SearchAsync($"only{path[1..]}x"));
        Assert.Empty(await crawler.ListBrokenAsync().ToListAsync());
    }

    [Fact]
    public async Task A_crawl_stays_on_its_site_takes_a_permit_per_request_and_replaces_changed_words()
    {
        var client = cluster.Client.WithPrefix("small/");
        await using var otherSite = await MockSite.StartAsync(_ => "elsewhere");
        var pages = new ConcurrentDictionary<string, string>
        {
            ["/"] = $"Winter <a href='{otherSite.Address}'></a> <a href='/gone'></a> <a href='/#top'></a>",
        };
        await using var site = await MockSite.StartAsync(path => pages.GetValueOrDefault(path));
        var limiter = new KvRateLimiter(client, "site", Permits, TimeSpan.FromHours(1));
        using var crawler = new Crawler(client, site.Address, limiter);
        await Assert.ThrowsAsync<ArgumentException>(() => crawler.VisitAsync(otherSite.Address.ToString()));

        await crawler.VisitAsync("/");
        await crawler.CrawlAsync(workers: 2);
        Assert.Equal(["/"], await crawler.Index.SearchAsync("WIN"));
        pages["/"] = "Summer <a href='/gone'></a>";
        await crawler.VisitAsync("/");
        await crawler.CrawlAsync(workers: 2);

        Assert.Empty(await crawler.Index.SearchAsync("win"));
        Assert.Equal(["/"], await crawler.Index.SearchAsync("sum"));
        Assert.Equal("/gone", Assert.Single(await crawler.ListBrokenAsync().ToListAsync()).Payload.ToString());
        Assert.Equal(["/", "/gone", "/gone", "/gone", "/"], site.Requests);
        Assert.Equal(Permits - site.Requests.Count - 1, (await limiter.TryAcquireAsync()).Left);
        Assert.Empty(otherSite.Requests);
    }
}
