using System.Text.RegularExpressions;
using KvStore.Client;
using KvStore.Client.Locks;
using KvStore.Client.Recipes;
using KvStore.Client.Transactions;

namespace Samples;

/// <summary>Crawls one site into a search index. Any number of workers and processes can share the crawl.</summary>
public sealed partial class Crawler(IKvClient client, Uri site, KvRateLimiter limiter) : IDisposable
{
    private const int PathLengthMax = 500;
    private const string CountKey = "indexed";
    private static readonly KvLockOptions BriefWait = new() { Wait = TimeSpan.FromMilliseconds(200) };

    private readonly KvWorkQueue _frontier =
        new(client, "frontier", new() { MaxAttempts = 3, RetryDelay = TimeSpan.FromMilliseconds(100) });

    // A redirect could lead to another site.
    private readonly HttpClient _http = new(new SocketsHttpHandler { AllowAutoRedirect = false, UseProxy = false });

    public SearchIndex Index { get; } = new(client);

    /// <summary>Adds a start page, or fetches a known page again.</summary>
    public Task VisitAsync(string path) => client.RunAsync(tx => EnqueueAsync(tx,
        PathOf(site, path) ?? throw new ArgumentException($"'{path}' is not a page of {site}.", nameof(path))));

    /// <summary>Works until no page is waiting or in progress in any process.</summary>
    public Task CrawlAsync(int workers) => Task.WhenAll(Enumerable.Range(0, workers).Select(async _ =>
    {
        while (await CrawlNextAsync() || await _frontier.CountAsync() > 0) continue;
    }));

    /// <summary>Makes one attempt at one page.</summary>
    /// <returns>False if no page became available.</returns>
    public async Task<bool> CrawlNextAsync()
    {
        try
        {
            await using var job = await _frontier.TakeAsync(BriefWait);
            await AttemptAsync(job);
            return true;
        }
        catch (KvException e) when (e is KvTimeoutException or KvFencedException)
        {
            // The frontier had no free page, or this worker has lost its page and another worker repeats it.
            return false;
        }
    }

    /// <summary>Returns how many fetched pages have been indexed, including repeated visits.</summary>
    public async Task<long> CountIndexedAsync() => await client.GetValueAsync<long>(CountKey);

    /// <summary>Lists the pages that could not be fetched. The payload of a dead letter is the page's path.</summary>
    public IAsyncEnumerable<KvDeadLetter> ListBrokenAsync() => _frontier.ListDeadLettersAsync();

    public void Dispose() => _http.Dispose();

    private async Task AttemptAsync(KvWorkItem job)
    {
        var path = job.Payload.ToString();
        var url = new Uri(site.GetLeftPart(UriPartial.Authority) + path);
        await limiter.AcquireAsync();
        string html;
        try
        {
            html = await _http.GetStringAsync(url);
        }
        catch (Exception e) when (e is HttpRequestException or TaskCanceledException)
        {
            await job.FailAsync(e.Message);
            return;
        }
        var links = Link().Matches(html).Select(link => PathOf(url, link.Groups[1].Value)).OfType<string>().ToHashSet();

        // The page's words, its new links and the removal of its job commit together or not at all.
        await job.CompleteAsync(async tx =>
        {
            await SearchIndex.UpdateAsync(tx, path, Tag().Replace(html, " "));
            await tx.AddAsync(CountKey);
            await Task.WhenAll(links.Select(async link =>
            {
                // If two pages discover a link at the same time, one transaction runs again and finds this key.
                if (await tx.GetAsync(SeenKey(link)) is null) await EnqueueAsync(tx, link);
            }));
        });
    }

    private async Task EnqueueAsync(IKvTransactionContext tx, string path)
    {
        tx.Put(SeenKey(path), "");
        await _frontier.EnqueueAsync(tx, path);
    }

    /// <returns>The link's path without a fragment, or null if it is invalid, too long or on another site.</returns>
    private string? PathOf(Uri page, string link) =>
        Uri.TryCreate(page, link, out var url) && (url.Scheme, url.Authority) == (site.Scheme, site.Authority)
            && url.PathAndQuery.Length <= PathLengthMax ? url.PathAndQuery : null;

    private static string SeenKey(string path) => $"seen/{path}";

    [GeneratedRegex("""href=["']([^"']*)["']""")]
    private static partial Regex Link();

    [GeneratedRegex("<[^>]*>")]
    private static partial Regex Tag();
}
