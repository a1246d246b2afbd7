using System.Diagnostics;
using System.Text.Json;
using System.Text.Json.Nodes;
using KvStore.Client;
using KvStore.Jepsen.Recording;
using KvStore.Jepsen.Workloads.Serializability;
using KvStore.Linearizability;

namespace KvStore.Jepsen.Workloads;

/// <summary>
/// Runs the generated transactions of the stack simulation on real processes. The last entry of the history file
/// contains all their steps and results.
/// </summary>
internal sealed class SerializabilityWorkload : IWorkload
{
    private const string Key = GeneratedKeys.RecordPrefix, FinalRead = "generated-history";

    private static readonly TimeSpan Rest = TimeSpan.FromMilliseconds(40);

    private readonly GeneratedHistory _history = new(Stopwatch.GetTimestamp);
    private GeneratorScene _scene = null!;
    private SceneChanges _changes = null!;
    private bool _isChanging;

    /// <exception cref="UsageException">A line is malformed.</exception>
    public static HistoryCheckResult Judge(string file, CancellationToken cancellationToken)
    {
        if (HistoryFile.Read(file).LastOrDefault(entry => entry is { Op: FinalRead, Out: not null }) is not { } last)
            return HistoryCheckResult.OfInvariant(Verdict.Unknown, "the final state could not be read", []);

        var stored = HistoryFile.Interpret(file, last, Parse);
        var (verdict, text) = new SerialOrderSearch(stored.Calls, stored.HasUniqueCodes).Run(cancellationToken);
        return HistoryCheckResult.OfInvariant(verdict, text, [last]);
    }

    public string PickCut(Random random) => random.Pick(GeneratedKeys.Bounds);

    public Task PrepareAsync(WorkloadContext site, CancellationToken cancellationToken)
    {
        var random = new Random(site.Seed);
        _scene = new GeneratorScene(random);
        _changes = new SceneChanges(_scene, _history, groupCount: random.Next(2, 4));
        return _changes.PrepareAsync(site.Client.Current, random);
    }

    public async Task StepAsync(RecordingClient actor, CancellationToken stop)
    {
        await actor.WriteAsync(Key, "generated-call", request: null, async client =>
        {
            var changesScene = actor.Random.Chance(5) && !Interlocked.Exchange(ref _isChanging, true);
            if (changesScene) await ChangeSceneAsync(client, actor.Random);
            else await new GeneratedClient(client, _scene, _history).CallAsync(actor.Random.Next());
            return null;
        });

        await ThinkTime.RestAsync(actor, Rest, stop);
    }

    public Task<bool> FinishAsync(RecordingClient actor) =>
        FinalReads.RepeatAsync(() => actor.ReadAsync(Key, FinalRead, ReadEverythingAsync));

    private static StoredHistory Parse(Entry entry)
    {
        try
        {
            return entry.Out.Deserialize<StoredHistory>(GeneratedCall.Json) is { Calls: not null } stored
                ? stored
                : throw new FormatException("expected Calls");
        }
        catch (JsonException e)
        {
            throw new FormatException(e.Message, e);
        }
    }

    /// <summary>Leaves the layout of the records to the nemesis that moves ranges.</summary>
    private async Task ChangeSceneAsync(KvClient client, Random random)
    {
        try
        {
            await (random.Next(4) switch
            {
                0 => _changes.ReplaceLeaseAsync(client, random),
                1 => _changes.ReplaceTokenAsync(client),
                _ => _changes.ReplaceIndexAsync(client, random),
            });
        }
        finally
        {
            Volatile.Write(ref _isChanging, false);
        }
    }

    private async Task<JsonNode?> ReadEverythingAsync(KvClient client)
    {
        await new GeneratedClient(client, _scene, _history).ReadEverythingAsync();

        var stored = new StoredHistory(_scene.HasUniqueCodes, [.. _history.Calls]);
        return JsonSerializer.SerializeToNode(stored, GeneratedCall.Json);
    }

    private sealed record StoredHistory(bool HasUniqueCodes, GeneratedCall[] Calls);
}
