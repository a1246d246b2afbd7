using System.Text.Json.Nodes;
using KvStore.Client;
using KvStore.Client.Indexes;
using KvStore.Jepsen.Recording;

namespace KvStore.Jepsen.Workloads.Indexes;

/// <summary>
/// Lets two transactions race for each seat. Both find the seat free through an index query, and then commit at the
/// same time. They write different keys and the index is not unique, so only the validation of the query can prevent a
/// double booking. The index is in the group of the bookings, and each transaction also writes a ticket in another
/// group, which makes it commit across groups.
/// </summary>
internal sealed class SeatWorkload : IWorkload
{
    /// <summary>Prefixes in neighbouring ranges (see <see cref="RotatingKeys.Prefixes"/>).</summary>
    private const string Bookings = "a/seats/", Tickets = "h/tickets/";

    private static readonly TimeSpan Rest = TimeSpan.FromMilliseconds(250);
    private static readonly TimeSpan BuildTimeMax = TimeSpan.FromSeconds(60);

    private int _lastSeat;

    public static KvIndexDefinition Index { get; } = new(Bookings, "seat", new KvIndexField("/seat"));

    public Task PrepareAsync(WorkloadContext site, CancellationToken cancellationToken) =>
        site.Client.Current.Indexes.CreateAsync(Index, cancellationToken: cancellationToken)
            .WaitAsync(BuildTimeMax, cancellationToken);

    public async Task StepAsync(RecordingClient actor, CancellationToken stop)
    {
        if (actor.Role == RecordingClientRole.Writer) await RaceAsync(actor, Interlocked.Increment(ref _lastSeat));
        else await LookUpAsync(actor, Volatile.Read(ref _lastSeat));

        await ThinkTime.RestAsync(actor, Rest, stop);
    }

    /// <summary>Reads the bookings without the index, including those whose commit had an unknown outcome.</summary>
    public Task<bool> FinishAsync(RecordingClient actor) =>
        FinalReads.RepeatAsync(() => actor.ReadAsync(Bookings, SeatHistory.Audit, ReadAllSeatsAsync));

    private static Task<bool[]> RaceAsync(RecordingClient actor, int number)
    {
        var clients = actor.Concurrent(2).ToList();
        var annIsReady = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        var bobIsReady = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);

        return Task.WhenAll(
            BookAsync(clients[0], number, "ann", annIsReady, bobIsReady.Task),
            BookAsync(clients[1], number, "bob", bobIsReady, annIsReady.Task));
    }

    /// <summary>Books the seat if it is free, and records the passengers that the last attempt has found.</summary>
    private static async Task<bool> BookAsync(RecordingClient actor, int number, string passenger,
        TaskCompletionSource isReady, Task rivalIsReady)
    {
        var seat = SeatOf(number);
        try
        {
            return await actor.WriteAsync(seat, SeatHistory.Book, passenger, client => client.RunAsync(async tx =>
            {
                var found = await client.Indexes.QueryAsync(tx, Bookings, Index.Name, new() { Equal = [seat] });
                isReady.TrySetResult();
                await rivalIsReady;

                if (found.Items.Count == 0)
                {
                    tx.Put($"{seat}/{passenger}", $$"""{"seat":"{{seat}}"}""");
                    tx.Put($"{Tickets}{number}/{passenger}", seat);
                }

                return (JsonNode?)PassengersOf(found.Items);
            }));
        }
        finally
        {
            // The rival must not wait for a query that has failed.
            isReady.TrySetResult();
        }
    }

    private static Task<bool> LookUpAsync(RecordingClient actor, int number)
    {
        var seat = SeatOf(number);

        return actor.ReadAsync(seat, SeatHistory.LookUp, async client =>
        {
            var found = await client.Indexes.QueryAsync(Bookings, Index.Name, new() { Equal = [seat] });
            return PassengersOf(found.Items);
        });
    }

    private static async Task<JsonNode?> ReadAllSeatsAsync(KvClient client)
    {
        var bookings = await client.ScanAsync(KvRange.Prefix(Bookings)).ToListAsync();

        var seats = new JsonObject();
        foreach (var seat in bookings.GroupBy(booking => booking.KeyText[..booking.KeyText.LastIndexOf('/')]))
            seats[seat.Key] = PassengersOf(seat);

        return seats;
    }

    private static string SeatOf(int number) => $"{Bookings}{number}";

    private static JsonArray PassengersOf(IEnumerable<KvEntry> bookings) =>
        new([.. bookings.Select(booking => JsonValue.Create(booking.KeyText.Split('/')[^1]))]);
}
