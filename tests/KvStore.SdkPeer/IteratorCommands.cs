using KvStore.Client;
using KvStore.Client.Indexes;

namespace KvStore.SdkPeer;

/// <summary>Iterators with default options that stay open, so that a scenario can write between their pages.</summary>
internal sealed class IteratorCommands(Connection connection)
{
    private const string Name = "iterator";

    public Task<string> OpenScanAsync(string prefix, bool reverse = false, bool snapshot = true)
    {
        var options = reverse ? new KvScanOptions { Order = KvScanOrder.Descending } : null;
        if (!snapshot) options = (options ?? new()) with { Isolation = KvScanIsolation.PerRange };
        return OpenAsync(connection.Client.ScanAsync(prefix, options));
    }

    public Task<string> OpenQueryAsync(string prefix, string name) =>
        OpenAsync(connection.Client.Indexes.ScanAsync(prefix, name));

    public async Task<List<string>> FinishIteratorAsync()
    {
        var entries = connection.Held<IAsyncEnumerator<KvEntry>>(Name);
        List<string> keys = [];
        while (await entries.MoveNextAsync()) keys.Add(entries.Current.KeyText);
        return keys;
    }

    private async Task<string> OpenAsync(IAsyncEnumerable<KvEntry> source)
    {
        var entries = connection.Hold(Name, source.GetAsyncEnumerator());
        await entries.MoveNextAsync();
        return entries.Current.KeyText;
    }
}
