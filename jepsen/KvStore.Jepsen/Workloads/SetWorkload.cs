using System.Globalization;
using System.Text.Json.Nodes;
using KvStore.Client;
using KvStore.Jepsen.Recording;

namespace KvStore.Jepsen.Workloads;

/// <summary>
/// Writers add elements to a set, and readers scan it. The elements are keys under one prefix, and therefore in one
/// range. A scan reads one snapshot, so it must contain all earlier adds, and of any two scans one must contain the
/// other.
/// </summary>
internal sealed class SetWorkload : IWorkload
{
    private static readonly TimeSpan Lifetime = TimeSpan.FromSeconds(20);
    private static readonly TimeSpan RestOfAdder = TimeSpan.FromMilliseconds(40);
    private static readonly TimeSpan RestOfReader = TimeSpan.FromMilliseconds(120);
    private readonly RotatingKeys _sets = new("set", 4, Lifetime);
    private int _elements;

    public async Task StepAsync(RecordingClient actor, CancellationToken stop)
    {
        var set = _sets.Pick(actor.Random);
        if (actor.Role == RecordingClientRole.Reader)
        {
            await ReadAsync(actor, set);
            await ThinkTime.RestAsync(actor, RestOfReader, stop);
            return;
        }

        var element = Interlocked.Increment(ref _elements);
        await actor.WriteAsync(set, SetHistory.Add, element, async client =>
        {
            await client.PutAsync(KeyOf(set, element), "");
            return null;
        });
        await ThinkTime.RestAsync(actor, RestOfAdder, stop);
    }

    public Task<bool> FinishAsync(RecordingClient actor) =>
        FinalReads.AllAsync(_sets.Used, set => ReadAsync(actor, set));

    private static string KeyOf(string set, int element) =>
        string.Create(CultureInfo.InvariantCulture, $"{set}/{element}");

    private static Task<bool> ReadAsync(RecordingClient actor, string set) =>
        actor.ReadAsync(set, SetHistory.Read, async client =>
    {
        var found = new JsonArray();
        await foreach (var entry in client.ScanAsync(KvRange.Prefix(set + "/"),
            new KvScanOptions { Content = KvScanContent.KeysOnly }))
            found.Add(int.Parse(entry.KeyText.AsSpan(set.Length + 1), NumberStyles.None, CultureInfo.InvariantCulture));
        return found;
    });
}
