using System.Text.Json.Nodes;
using KvStore.Jepsen.Recording;
using KvStore.Jepsen.Workloads.Indexes;
using KvStore.Linearizability;

namespace KvStore.Jepsen.Tests.Workloads;

public sealed class SeatHistoryTests : IDisposable
{
    private readonly string _file = Path.GetTempFileName();
    private int _clients;

    public void Dispose() => File.Delete(_file);

    [Fact]
    public void One_of_two_rivals_books_the_seat() => Assert.Equal(
        "Linearizable: racing transactions booked 1 seats through an index query, and no seat twice",
        Judge(Book("ann", "[]"), Book("bob", """["ann"]""")));

    [Fact]
    public void Two_commits_for_one_seat_are_a_violation() => Assert.Equal(
        "NotLinearizable: two transactions found the seat 7 free through an index query, and both booked it "
        + "(lines 1 and 2)",
        Judge(Book("ann", "[]"), Book("bob", "[]")));

    [Theory]
    [InlineData("look-up", """["ann"]""", 40, "Linearizable")]
    [InlineData("look-up", "[]", 25, "Linearizable")]
    [InlineData("audit", """{"7":["ann"]}""", 40, "Linearizable")]
    [InlineData("look-up", """["bob"]""", 40, "NotLinearizable: the seat 7 was booked twice: ann has it in line 1")]
    [InlineData("audit", """{"7":["ann","bob"]}""", 40, "NotLinearizable: the seat 7 was booked twice")]
    [InlineData("look-up", "[]", 40, "NotLinearizable: the look-up in line 3 found the seat 7 free")]
    [InlineData("audit", "{}", 40, "NotLinearizable: the audit in line 3 found the seat 7 free")]
    [InlineData("look-up", """["ann"]""", 0, "NotLinearizable: the look-up in line 3 found the seat 7 booked for ann")]
    [InlineData("audit", """{"7":["ann"],"8":["ann"]}""", 40, "NotLinearizable: the audit in line 3 found the seat 8")]
    public void A_read_must_match_the_acknowledged_booking(string op, string result, long call, string finding)
    {
        var unknown = Book("bob", "null") with { Outcome = Outcome.Unknown };

        Assert.StartsWith(finding, Judge(Book("ann", "[]"), unknown, Answered(op, result, call)));
    }

    [Theory]
    [InlineData(Outcome.Unknown, "null", "Linearizable")]
    [InlineData(Outcome.Failed, "null", "NotLinearizable")]
    [InlineData(Outcome.Completed, """["ann"]""", "NotLinearizable")]
    public void Only_a_booking_that_may_have_committed_can_be_found(Outcome outcome, string result, string verdict)
    {
        var booking = Book("ann", result) with { Outcome = outcome };
        var otherSeat = Book("ann", "[]") with { Key = "8" };

        Assert.StartsWith(verdict, Judge(booking, Book("bob", """["ann"]"""), otherSeat));
    }

    [Fact]
    public void A_booking_whose_response_was_lost_counts_once_it_is_found()
    {
        var unknown = Book("ann", "null") with { Outcome = Outcome.Unknown };

        Assert.StartsWith("Linearizable", Judge(unknown, Book("bob", """["ann"]""")));
    }

    [Fact]
    public void A_history_without_a_booking_is_no_pass() =>
        Assert.Equal("Unknown: no transaction booked a seat", Judge(Answered("look-up", "[]", 0)));

    [Theory]
    [InlineData("book")]
    [InlineData("look-up")]
    [InlineData("audit")]
    public void A_malformed_operation_is_refused_with_its_line(string op) => Assert.StartsWith(
        $"{_file}:1: invalid \"{op}\"", Assert.Throws<UsageException>(() => Judge(Answered(op, "7", 0))).Message);

    private Entry Book(string passenger, string found) => Answered("book", found, 20) with { In = passenger };

    private Entry Answered(string op, string result, long call) => new()
    {
        Client = ++_clients,
        Key = "7",
        Op = op,
        Out = JsonNode.Parse(result),
        Call = call,
        Return = call + 10,
        Outcome = Outcome.Completed,
    };

    private string Judge(params Entry[] entries)
    {
        using (var file = File.Create(_file)) HistoryFile.Write(file, entries);

        return SeatHistory.Judge(_file, CancellationToken.None).Text;
    }
}
