using System.Text;
using KvStore.Simulation.Clients;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Ranges;
using KvStore.Storage.Engine;

namespace KvStore.Simulation.CrossGroup;

/// <summary>
/// A continuous backup of one range. It places a retention hold, and saves each write with its timestamp.
/// </summary>
internal sealed class RangeBackup(SimulatedClient client, RangeDescriptor range)
{
    public const string Check = "restore";

    private static readonly TimeSpan CallTime = TimeSpan.FromSeconds(2);

    private Revision? _saved;

    internal readonly record struct Change(string Key, string? Value, ulong Second);

    /// <summary>The saved writes, in order of revision.</summary>
    public List<Change> Changes { get; } = [];

    /// <summary>
    /// The timestamp up to which the backup is complete. The cluster guarantees that all earlier writes are in
    /// <see cref="Changes"/>.
    /// </summary>
    public ulong Covered { get; private set; }

    /// <summary>
    /// The first call places the retention hold, and each later call saves the new writes. Returns false if the cluster
    /// did not respond.
    /// </summary>
    public async Task<bool> AdvanceAsync()
    {
        var hold = new HoldHistory
        {
            Route = new Route { RangeId = range.Id.Value, Epoch = range.Epoch }, Name = "simulated", Log = 1, Run = 1,
            Begin = _saved is null, SavedRevision = _saved?.Value ?? 0,
        };
        var reply = await client.CallAsync(null,
            node => node.Node.Backups.HoldAsync(range.Group, hold, ClientBatch.DeadlineOf(node, CallTime)));
        if (!reply.IsAnswered) return false;
        var (through, second) = reply.Answer;
        if (await ReadAsync(_saved ??= through, through) is not { } changes) return false;
        foreach (var late in changes.Where(change => change.Second < Covered))
            client.Run.Findings.Report(Check, $"{late} appeared after range {range.Id} was covered up to {Covered}");
        Changes.AddRange(changes);
        if (through > _saved) _saved = through;
        Covered = Math.Max(Covered, second);
        return true;
    }

    private async Task<List<Change>?> ReadAsync(Revision after, Revision through)
    {
        List<Change> changes = [];
        for (var more = through > after; more;)
        {
            var skip = (ulong)changes.Count;
            var reply = await client.CallAsync(null, node => node.Node.Backups
                .ReadChangesAsync(new RangeRoute(range.Id, range.Epoch), after, skip, through, default).AsTask());
            if (reply is not { IsAnswered: true, Answer: { } page }) return null;
            foreach (var (write, second) in page.Changes)
                changes.Add(new Change(Encoding.UTF8.GetString(write.Key.Span),
                    write.Deleted ? null : Encoding.UTF8.GetString(write.Value.Span), second));
            more = page.More;
        }
        return changes;
    }
}
