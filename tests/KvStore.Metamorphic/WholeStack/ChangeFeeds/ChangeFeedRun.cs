using KvStore.Client;
using KvStore.Client.Transactions;
using KvStore.Metamorphic.WholeStack.Procedures;
using KvStore.Metamorphic.WholeStack.World;
using KvStore.Simulation;

namespace KvStore.Metamorphic.WholeStack.ChangeFeeds;

/// <summary>
/// Runs one seed. Clients transfer money across groups while ranges split, move and merge, and while the nodes, the
/// continuous backup and the consumers of its change feed are killed. In the end, each copy must equal the cluster.
/// </summary>
internal sealed class ChangeFeedRun
{
    /// <summary>The transfers stay within one bank, so the accounts under each prefix have the total 0.</summary>
    private static readonly string[] Banks = ["east-", "west-"];

    private const string Location = "backups-feed";
    private const int Writers = 4, Branches = 4, FaultSeconds = 10;
    private static readonly TimeSpan RunMax = TimeSpan.FromMinutes(3);

    private readonly StackWorld _world;
    private readonly Operator _operator;
    private readonly Rearrangements _ranges;
    private readonly List<FeedConsumer> _consumers;
    private bool _isOver;

    public ChangeFeedRun(ulong seed, TextWriter? trace = null)
    {
        _world = new StackWorld(seed, new SimulationOptions { Trace = trace });
        _operator = new Operator(_world);
        _ranges = new Rearrangements(_world, [.. Banks.SelectMany(BranchesOf)]);

        var storage = new ConsumedStorage(_world, _operator.StorageAt(Location));
        _consumers = [.. Banks.Prepend("").Select(prefix => new FeedConsumer(_world, _operator, storage, prefix))];
    }

    public override string ToString() => $"{_ranges}, {_consumers.Sum(each => each.Events)} events, "
        + $"{_consumers.Sum(each => each.Checkpoints)} checkpoints, {_consumers.Sum(each => each.Kills)} kills of "
        + $"consumers, {_world.Now.TotalSeconds:F1} s, trace {_world.TraceHash:x16}";

    /// <summary>Returns the first violation, or null.</summary>
    public Task<string?> RunAsync() => _world.CheckAsync(RunPhasesAsync, RunMax);

    /// <summary>Each branch is a colocation unit, so a range can begin at it.</summary>
    private static IEnumerable<string> BranchesOf(string bank) =>
        Enumerable.Range(0, Branches).Select(number => $"{bank}{number}/");

    private async Task RunPhasesAsync()
    {
        await _world.Primary.StartAsync();
        await using var client = _world.Connect(_world.Primary);
        await _ranges.SpreadAsync(client);

        var writers = Enumerable.Range(0, Writers).Select(_ => RepeatAsync(() => WriteAsync(client), 0.4)).ToList();
        var stopBackup = await StartBackupAsync();
        var consumers = _consumers.ConvertAll(consumer => consumer.RunAsync());
        var rearranging = RepeatAsync(() => _ranges.StepAsync(client), pauseSecondsMax: 1);

        await _world.PassUpToAsync(4);
        await _world.Primary.DisturbAsync(FaultSeconds, lastingSeconds: 0);
        while (!_ranges.HasDoneEveryKind) await _world.PassAsync(0.5);
        _isOver = true;
        await Task.WhenAll([rearranging, .. writers]);

        await CompareAsync(client);
        await Task.WhenAll(consumers);
        stopBackup();
    }

    /// <summary>Returns the action that stops the backup.</summary>
    private async Task<Action> StartBackupAsync()
    {
        var (everyMs, fullSeconds) = (_world.Random.Pick([300, 700, 1500]), _world.Random.Pick([4, 9, 1000]));
        var stop = _operator.Supervise(_world.Primary,
            $"backup run {Location} --every {everyMs}ms --full-every {fullSeconds}s");

        while (_operator.StorageAt(Location).Files.Count == 0) await _world.PassAsync(0.1);
        return stop;
    }

    private async Task WriteAsync(KvClient client)
    {
        var random = _world.Random;
        var branches = BranchesOf(random.Pick(Banks)).OrderBy(_ => random.Next()).ToList();
        if (branches.Take(2).Any(_ranges.IsMerging)) return;

        var (note, amount) = ($"{branches[0]}note/{random.Next(4)}", 1 + random.Next(100));
        switch (random.Next(10))
        {
            case 0:
                await client.PutAsync(note, $"{amount}");
                break;
            case 1:
                await client.PutAsync(note, "expires", new() { TimeToLive = TimeSpan.FromMilliseconds(20 * amount) });
                break;
            case 2:
                await client.Transaction().Then(KvOperation.Delete(KvRange.Prefix($"{branches[0]}note/")))
                    .CommitAsync();
                break;
            default:
                await client.Transaction().AcrossRanges().Then(
                    KvOperation.Increment($"{branches[0]}account/{random.Next(2)}", -amount),
                    KvOperation.Increment($"{branches[1]}account/{random.Next(2)}", amount)).CommitAsync();
                break;
        }
    }

    /// <summary>Reads the cluster once no key can expire any more, and waits until each copy has reached it.</summary>
    private async Task CompareAsync(KvClient client)
    {
        List<KvEntry> entries;
        do
        {
            await _world.PassAsync(1);
            entries = await client.ScanAsync(KvRange.All).ToListAsync();
        }
        while (entries.Exists(entry => entry.TimeToLive is not null));

        var readAt = _world.Application.GetUtcNow();
        foreach (var consumer in _consumers) await consumer.FinishAsync(readAt, entries);
    }

    private async Task RepeatAsync(Func<Task> action, double pauseSecondsMax)
    {
        while (!_isOver)
        {
            var began = _world.Now;
            try
            {
                await action();
            }
            catch (KvException e)
                when ((e.IsTransient || e.OutcomeUnknown) && _world.Primary.Excuses.HadFault(needs: null, began))
            {
                _world.Log(() => $"a call has failed ({e.Outcome}): {e.Message}");
            }

            await _world.PassUpToAsync(pauseSecondsMax);
        }
    }
}
