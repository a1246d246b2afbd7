using System.Text.Json.Nodes;
using KvStore.Jepsen.Recording;
using KvStore.Jepsen.Runs;
using KvStore.Jepsen.Workloads.AcrossRanges;
using KvStore.Linearizability;

namespace KvStore.Jepsen.Tests.Workloads;

/// <summary>
/// Tests the checkers of the cross-range workloads. Each test writes a history to a file and runs the <c>check</c>
/// command on that file.
/// </summary>
public sealed class AcrossRangesHistoryTests : IDisposable
{
    private readonly string _file = Path.GetTempFileName();
    private int _clients;

    public void Dispose() => File.Delete(_file);

    [Theory]
    [InlineData("audit", 40, 90, 110, "[1]", "Linearizable: 1 transfers committed")]
    [InlineData("audit", 40, 85, 115, "[1,3]", "Linearizable: 1 transfers committed")]
    [InlineData("audit", 20, 100, 100, "[]", "Linearizable: 1 transfers committed")]
    [InlineData("snapshot", 40, 90, 100, "[]", "the snapshot in line 4 has the total 1590 instead of 1600")]
    [InlineData("read", 40, -1, 201, "[]", "has a negative balance")]
    [InlineData("audit", 40, 100, 100, "[]", "lacks the transfer in line 1, which was acknowledged earlier")]
    [InlineData("audit", 0, 90, 110, "[1]", "contains the transfer in line 1, which was called later")]
    [InlineData("audit", 40, 83, 117, "[1,2]", "contains the transfer in line 2, which was reported to have no effect")]
    [InlineData("audit", 40, 80, 120, "[1]", "has 80 in account 0, but its receipts add up to 90")]
    [InlineData("export", 40, 90, 100, "[1]", "the export in line 4 has the total 1590 instead of 1600")]
    [InlineData("export", 40, 100, 100, "[]", "lacks the transfer in line 1, which was acknowledged earlier")]
    [InlineData("audit", 40, 90, 110, "[1,9]", "has a receipt of the unknown transfer 9")]
    public void A_read_of_the_bank_must_match_the_transfers(string op, long call, long first, long second,
        string receipts, string finding)
    {
        var output = Check("cross-bank", [.. Transfers(), Answered(op, null, State(first, second, receipts), call)]);

        Assert.Contains(finding, output);
        Assert.EndsWith(finding.StartsWith("Linear") ? "\nLinearizable\n" : "\nNotLinearizable\n", output);
    }

    [Theory]
    [InlineData("[0,5]", "Linearizable: 1 transfers")]
    [InlineData("[40,45]", "NotLinearizable: the restore in line 4 lacks the transfer in line 1")]
    public void A_restore_is_judged_at_its_recovery_point(string period, string finding) =>
        Assert.StartsWith(finding,
            Check("bank-restore", [.. Transfers(), Answered("restore", period, State(100, 100, "[]"), 900)]));

    [Fact]
    public void An_export_must_not_repeat_a_key()
    {
        const string Line = """{"key":"a/account/0","value":"90"}""";

        var error = Assert.Throws<InvalidOperationException>(() => Bank.DescribeExport($"{Line}\n{Line}\n"));

        Assert.Equal("an export repeats the key a/account/0", error.Message);
    }

    [Fact]
    public void A_bank_without_a_committed_transfer_is_no_pass() =>
        Assert.EndsWith("\nUnknown\n", Check("cross-bank", Answered("snapshot", null, State(100, 100, "[]"), 0)));

    [Theory]
    [InlineData("write-skew", """["a"]""", "Linearizable: 1 transactions and 1 snapshots")]
    [InlineData("write-skew", "[]", "NotLinearizable: the snapshot in line 2 found 0 members in roster 3")]
    [InlineData("phantom", """["a","h","p"]""", "NotLinearizable: the snapshot in line 2 found 3 members")]
    public void A_roster_must_have_one_or_two_members(string workload, string members, string finding) =>
        Assert.StartsWith(finding,
            Check(workload, Answered("change", "3", """["a","h"]""", 0), Answered("snapshot", "3", members, 20)));

    [Theory]
    [InlineData("get", "[2,2]", 40, "Linearizable: 2 transactions counted once")]
    [InlineData("get", "[2,1]", 40, "found the unequal values 2 and 1")]
    [InlineData("get", "[1,1]", 40, "found 1, but earlier answers require at least 2")]
    [InlineData("get", "[2,2]", 0, "found 2, but fewer writes can have taken effect")]
    [InlineData("incr", "[1,1]", 0, "is the second to return 1")]
    public void Hot_keys_count_each_transaction_once(string op, string values, long call, string finding) =>
        Assert.Contains(finding, Check("hot-keys",
            Answered("incr", null, "[1,1]", 0), Answered("add", null, "null", 20), Answered(op, null, values, call)));

    [Theory]
    [InlineData("hot-keys", "incr")]
    [InlineData("cross-bank", "transfer")]
    [InlineData("cross-bank", "audit")]
    [InlineData("phantom", "change")]
    public void A_malformed_operation_is_refused_with_its_line(string workload, string op) =>
        Assert.StartsWith($"{_file}:1: invalid \"{op}\"",
            Assert.Throws<UsageException>(() => Check(workload, Answered(op, "[1,99,0,5]", "7", 0))).Message);

    [Fact]
    public void An_anomaly_in_a_saved_list_history_is_named()
    {
        var output = Check("cross-append", Answered("put", "\"1\"", "null", 0), Answered("get", null, "null", 20));

        Assert.StartsWith("NotLinearizable: 2 operations (2 completed), G-single-realtime", output);
    }

    /// <summary>One transfer was acknowledged, one was refused, and one has an unknown outcome.</summary>
    private Entry[] Transfers() =>
    [
        Answered("transfer", "[1,0,1,10]", "true", 20),
        Answered("transfer", "[2,0,1,7]", "false", 20),
        Answered("transfer", "[3,0,1,5]", "null", 20) with { Outcome = Outcome.Unknown },
    ];

    private static string State(long first, long second, string receipts)
    {
        var others = string.Join(',', Enumerable.Repeat(Bank.Deposit, Bank.Accounts - 2));
        return $$"""{"balances":[{{first}},{{second}},{{others}}],"receipts":{{receipts}}}""";
    }

    private Entry Answered(string op, string? request, string result, long call) => new()
    {
        Client = ++_clients, Key = "k", Op = op, In = JsonNode.Parse(request ?? "null"), Out = JsonNode.Parse(result),
        Call = call, Return = call + 10, Outcome = Outcome.Completed,
    };

    private string Check(string workload, params Entry[] entries)
    {
        using (var file = File.Create(_file)) HistoryFile.Write(file, entries);
        using var output = new StringWriter { NewLine = "\n" };
        CheckCommand.Run([_file, "--workload", workload], output, CancellationToken.None);
        return output.ToString();
    }
}
