using KvStore.Client;
using KvStore.Client.Locks;

namespace KvStore.Jepsen.Workloads.Serializability;

/// <summary>
/// Changes what generated transactions depend on while they run: the indexes, the layout of records and entries, the
/// lease and the fencing token. The calls of one method must not overlap.
/// </summary>
/// <param name="groupCount">The number of groups over which the records and entries are spread.</param>
internal sealed class SceneChanges(GeneratorScene scene, GeneratedHistory history, int groupCount)
{
    private static readonly GeneratedIndex UniqueCodes = new("codes", IndexKind.Unique);

    /// <summary>Leases and locks must end only when the history says so.</summary>
    private static readonly TimeSpan TimeToLive = TimeSpan.FromHours(1);

    private ulong[] _groups = [];
    private KvLock? _held;

    public async Task PrepareAsync(KvClient client, Random random)
    {
        foreach (var folder in GeneratedKeys.Tenants.Select(tenant => $"{tenant}/").Prepend(""))
            await client.Cluster.SpreadPrefixAsync(GeneratedKeys.RecordPrefix + folder);

        var map = await client.Cluster.MapAsync();
        var home = map.Ranges.First(HasRecords).Group;
        _groups = [.. map.Ranges.Select(range => range.Group).Prepend(home).Distinct().Take(groupCount)];

        // Every group gets a range, and some get several.
        var cuts = GeneratedKeys.Bounds.Skip(1).OrderBy(_ => random.Next()).Take(_groups.Length - 1 + random.Next(3));
        foreach (var (position, cut) in cuts.Index())
            await SplitAsync(client, cut, _groups[(position + 1) % _groups.Length]);

        if (scene.HasUniqueCodes) await BuildAsync(client, UniqueCodes);
        await ReplaceIndexAsync(client, random);
        await ReplaceLeaseAsync(client, random);
        await ReplaceTokenAsync(client);
    }

    /// <summary>Builds an index, often in another group, and then drops all older ones except the unique one.</summary>
    /// <param name="beforeDrop">Runs while the clients query both the old indexes and the new one.</param>
    public async Task ReplaceIndexAsync(KvClient client, Random random, Func<Task>? beforeDrop = null)
    {
        var kind = random.Pick(scene.HasUniqueCodes
            ? Enum.GetValues<IndexKind>()
            : [IndexKind.Global, IndexKind.PerTenant]);
        var successor = new GeneratedIndex($"index-{scene.NextStamp()}", kind);
        await BuildAsync(client, successor);

        var ranges = await client.Cluster.ListRangesAsync();
        if (ranges.LastOrDefault(status => HasEntries(status.Range, successor)) is { } last && random.Chance(60))
            await TryAsync(client.Cluster.MoveRangeAsync(last.Range.Id, random.Pick(_groups)));

        if (beforeDrop is not null) await beforeDrop();

        // The list also has the indexes whose build or drop a fault has interrupted.
        scene.Indexes = scene.HasUniqueCodes ? [UniqueCodes, successor] : [successor];
        foreach (var status in await client.Indexes.ListAsync(GeneratedKeys.RecordPrefix))
            if (scene.Indexes.All(index => index.Name != status.Definition.Name))
                await client.Indexes.DropAsync(GeneratedKeys.RecordPrefix, status.Definition.Name);
    }

    /// <summary>Splits, merges or moves a range of records or entries.</summary>
    public async Task RearrangeAsync(KvClient client, Random random)
    {
        var ranges = (await client.Cluster.ListRangesAsync()).Select(status => status.Range)
            .Where(range => HasRecords(range) || scene.Indexes.Any(index => HasEntries(range, index))).ToList();
        var chosen = random.Pick(ranges);
        var neighbour = ranges.SkipWhile(range => range != chosen).ElementAtOrDefault(1);
        var canMerge = neighbour?.Keyspace == chosen.Keyspace && neighbour.Group == chosen.Group;

        if (random.Chance(25))
            await SplitAsync(client, random.Pick(GeneratedKeys.Bounds), random.Pick(_groups));
        else if (canMerge)
            await TryAsync(client.Cluster.MergeRangesAsync(chosen.Id, neighbour!.Id, KvMergeMode.DiscardHistory));
        else
            await TryAsync(client.Cluster.MoveRangeAsync(chosen.Id, random.Pick(_groups)));
    }

    public async Task ReplaceLeaseAsync(KvClient client, Random random)
    {
        var old = scene.Leases[0];
        var granted = await client.Leases.GrantUnattendedAsync(
            TimeToLive, new() { NearKey = random.Pick(GeneratedKeys.Bounds) });
        scene.Leases = [granted.Value, old];
        if (old == 0) return;

        await history.RecordAsync(call =>
        {
            call.Steps.Add(new Step.Revoke(old));
            return client.Leases.RevokeAsync(new KvLeaseId(old));
        });
    }

    public async Task ReplaceTokenAsync(KvClient client)
    {
        if (_held is { } held)
        {
            _held = null;
            await history.RecordAsync(call =>
            {
                call.Steps.Add(new Step.Release(held.FencingToken));
                return held.AbandonAsync();
            });
        }

        await history.RecordAsync(async call =>
        {
            _held = await client.Locks.TryAcquireAsync(GeneratedKeys.Name, new() { TimeToLive = TimeToLive });
            if (_held is null) return;

            call.Steps.Add(new Step.Acquire(_held.FencingToken));
            scene.Tokens = [_held.FencingToken, scene.Tokens[0]];
        });
    }

    private static bool HasRecords(KvRangePlace range)
    {
        var end = range.Keys.End.Length == 0 ? $"{char.MaxValue}" : $"{range.Keys.End}";
        return range.Keyspace == "default" && GeneratedKeys.All.Overlaps(new KeySpan($"{range.Keys.Start}", end));
    }

    private static bool HasEntries(KvRangePlace range, GeneratedIndex index) =>
        range.Keyspace.StartsWith($"default:{index.Name}:", StringComparison.Ordinal);

    /// <summary>A split needs another group as its target, so a move brings the range to the given one.</summary>
    private static Task<bool> SplitAsync(KvClient client, string key, ulong group)
    {
        return TryAsync(SplitAndMoveAsync());

        async Task SplitAndMoveAsync()
        {
            var parts = await client.Cluster.SplitRangeAsync(key);
            await client.Cluster.MoveRangeAsync(parts[^1].Id, group);
        }
    }

    /// <summary>Returns false if a group is busy, or if another change has made this one impossible.</summary>
    private static async Task<bool> TryAsync(Task change)
    {
        try
        {
            await change;
            return true;
        }
        catch (KvException e)
            when (e is KvPreconditionFailedException or KvInvalidArgumentException or KvNotFoundException)
        {
            return false;
        }
    }

    private async Task BuildAsync(KvClient client, GeneratedIndex index)
    {
        await client.Indexes.CreateAsync(index.ToDefinition());
        scene.Indexes = [.. scene.Indexes, index];
    }
}
