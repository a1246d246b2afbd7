using KvStore.Shared.Transfers;

namespace KvStore.Node.Tests.Regions;

public sealed class TransferWindowTests
{
    private const int PieceBytes = 256 << 10;

    [Theory]
    [InlineData(0, 1e9, 1, 1)]
    [InlineData(60, 1e6, 1, 1)]
    [InlineData(60, 32e6, 8, 16)]
    [InlineData(60, 1e10, 64, 64)]
    public void The_pieces_in_flight_follow_the_rate_and_the_distance(int roundTripMs, double rate, int least, int most)
    {
        var (roundTrip, window) = (TimeSpan.FromMilliseconds(roundTripMs), new TransferWindow(piecesMin: 1));
        var flights = new Queue<(InFlightPiece Flight, TimeSpan Sent, TimeSpan Answered)>();
        var (now, linkFreeAt, inFlight) = (TimeSpan.Zero, TimeSpan.Zero, 0);
        for (var i = 0; i < 500; i++)
        {
            while (window.HasRoom)
            {
                linkFreeAt = (linkFreeAt > now ? linkFreeAt : now) + TimeSpan.FromSeconds(PieceBytes / rate);
                flights.Enqueue((window.Send(PieceBytes), now, linkFreeAt + roundTrip));
            }
            inFlight = flights.Count;
            (var flight, var sent, now) = flights.Dequeue();
            window.Acknowledge(flight, now - sent, roundTrip);
        }

        Assert.InRange(inFlight, least, most);
    }

    [Fact]
    public void A_late_answer_that_follows_a_repetition_does_not_keep_the_window_small()
    {
        var (roundTrip, window) = (TimeSpan.FromMilliseconds(80), new TransferWindow(piecesMin: 4));
        window.Acknowledge(window.Send(PieceBytes), roundTrip, roundTrip);
        window.Restart();
        var (repeated, next) = (window.Send(PieceBytes) with { IsRepeated = true }, window.Send(PieceBytes));

        window.Acknowledge(repeated, TimeSpan.FromMilliseconds(1), roundTrip);
        window.Acknowledge(next, roundTrip, roundTrip);

        Assert.Equal(4 * PieceBytes, window.Limit);
    }
}
