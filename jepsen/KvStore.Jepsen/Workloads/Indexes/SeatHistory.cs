using System.Text.Json.Nodes;
using KvStore.Jepsen.Recording;
using KvStore.Linearizability;

namespace KvStore.Jepsen.Workloads.Indexes;

/// <summary>
/// Checks that each seat of <see cref="SeatWorkload"/> is booked at most once, and then stays booked. The key of an
/// entry is the seat. A booking and a look-up return the passengers that their query found, so a booking that returns
/// none has taken the seat. An audit returns the passengers of all booked seats.
/// </summary>
internal static class SeatHistory
{
    public const string Book = "book", LookUp = "look-up", Audit = "audit";

    /// <exception cref="UsageException">A line is malformed.</exception>
    public static HistoryCheckResult Judge(string file, CancellationToken cancellationToken)
    {
        var entries = HistoryFile.Read(file);
        var answered = entries.Where(entry => entry.Outcome == Outcome.Completed).ToList();
        var bookings = entries.Where(entry => entry.Op == Book)
            .Select(entry => HistoryFile.Interpret(file, entry, ReadBooking))
            .ToLookup(booking => booking.Entry.Key);
        var sightings = answered
            .SelectMany(entry => HistoryFile.Interpret(file, entry, each => ReadSightings(each, bookings)))
            .ToLookup(sighting => sighting.Seat);

        foreach (var seat in sightings)
        {
            cancellationToken.ThrowIfCancellationRequested();
            var violation = FindTwoCommits(bookings[seat.Key]) ?? FindTwoPassengers(seat)
                ?? FindUncommittedBooking(seat, bookings[seat.Key]) ?? FindLostBooking(seat);
            if (violation is not null) return violation;
        }

        var booked = sightings.Count(seat => seat.Any(sighting => sighting.IsBooked));
        return booked == 0
            ? HistoryCheckResult.OfInvariant(Verdict.Unknown, "no transaction booked a seat", [])
            : HistoryCheckResult.OfInvariant(Verdict.Linearizable,
                $"racing transactions booked {booked} seats through an index query, and no seat twice", answered);
    }

    private static HistoryCheckResult? FindTwoCommits(IEnumerable<Booking> bookings)
    {
        if (bookings.Where(booking => booking.HasCommitted).ToList() is not [var first, var second, ..]) return null;

        return Violation($"two transactions found the seat {first.Entry.Key} free through an index query, and both "
            + $"booked it (lines {first.Entry.Line} and {second.Entry.Line})", first.Entry, second.Entry);
    }

    private static HistoryCheckResult? FindTwoPassengers(IEnumerable<Sighting> sightings)
    {
        var passengers = sightings
            .SelectMany(sighting => sighting.Passengers, (sighting, name) => (Sighting: sighting, Name: name))
            .DistinctBy(passenger => passenger.Name).ToList();
        if (passengers is not [var first, var second, ..]) return null;

        return Violation($"the seat {first.Sighting.Seat} was booked twice: {first.Name} has it in line "
            + $"{first.Sighting.Entry.Line}, and {second.Name} in line {second.Sighting.Entry.Line}",
            first.Sighting.Entry, second.Sighting.Entry);
    }

    private static HistoryCheckResult? FindUncommittedBooking(IEnumerable<Sighting> sightings,
        IEnumerable<Booking> bookings)
    {
        var unexplained = sightings.FirstOrDefault(sighting =>
            sighting.IsBooked && !bookings.Any(booking => booking.Explains(sighting)));
        if (unexplained is null) return null;

        return Violation($"the {unexplained.Entry.Op} in line {unexplained.Entry.Line} found the seat "
            + $"{unexplained.Seat} booked for {unexplained.Passengers[0]}, but no such transaction had committed",
            unexplained.Entry);
    }

    private static HistoryCheckResult? FindLostBooking(IEnumerable<Sighting> sightings)
    {
        var booked = sightings.Where(sighting => sighting.IsBooked).MinBy(sighting => sighting.Entry.Return);
        var free = sightings.Where(sighting => !sighting.IsBooked).MaxBy(sighting => sighting.Entry.Call);
        if (booked is null || free is null || free.Entry.Call <= booked.Entry.Return) return null;

        return Violation($"the {free.Entry.Op} in line {free.Entry.Line} found the seat {free.Seat} free, although "
            + $"it was already booked in line {booked.Entry.Line}", booked.Entry, free.Entry);
    }

    private static HistoryCheckResult Violation(string finding, params Entry[] evidence) =>
        HistoryCheckResult.OfInvariant(Verdict.NotLinearizable, finding, evidence.DistinctBy(entry => entry.Line));

    private static Booking ReadBooking(Entry entry) => new(entry, ReadPassenger(entry.In),
        HasCommitted: entry.Outcome == Outcome.Completed && ReadPassengers(entry.Out).Count == 0);

    private static List<Sighting> ReadSightings(Entry entry, ILookup<string, Booking> bookings) => entry.Op switch
    {
        Book when ReadBooking(entry) is { HasCommitted: true } booking => [new(entry, entry.Key, [booking.Passenger])],
        Book or LookUp => [new(entry, entry.Key, ReadPassengers(entry.Out))],
        Audit => ReadAudit(entry, bookings.Select(seat => seat.Key)),
        _ => [],
    };

    /// <summary>A seat that an audit does not list was free.</summary>
    private static List<Sighting> ReadAudit(Entry entry, IEnumerable<string> knownSeats)
    {
        var listed = entry.Out as JsonObject ?? throw new FormatException("expected the passengers of each seat");
        var seats = knownSeats.Union(listed.Select(seat => seat.Key));

        return [.. seats.Select(seat => new Sighting(entry, seat, ReadPassengers(listed[seat] ?? new JsonArray())))];
    }

    private static List<string> ReadPassengers(JsonNode? list) => list is JsonArray passengers
        ? [.. passengers.Select(ReadPassenger)] : throw new FormatException("expected a list of passengers");

    private static string ReadPassenger(JsonNode? name) =>
        name?.GetValue<string>() ?? throw new FormatException("expected the name of a passenger");

    /// <summary>A transaction that tried to book a seat.</summary>
    private sealed record Booking(Entry Entry, string Passenger, bool HasCommitted)
    {
        public bool Explains(Sighting sighting) => sighting.Passengers.Contains(Passenger)
            && (HasCommitted || Entry.Outcome == Outcome.Unknown)
            && Entry.Call <= sighting.Entry.Return;
    }

    /// <summary>The passengers that a seat had when an operation took effect.</summary>
    private sealed record Sighting(Entry Entry, string Seat, IReadOnlyList<string> Passengers)
    {
        public bool IsBooked => Passengers.Count > 0;
    }
}
