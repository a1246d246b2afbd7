using System.Globalization;
using System.Xml;
using System.Xml.Linq;
using KvStore.Jepsen.Nemeses;
using KvStore.Jepsen.Recording;
using KvStore.Jepsen.Reports;
using KvStore.Jepsen.Runs;
using KvStore.Jepsen.Workloads;
using KvStore.Linearizability;

namespace KvStore.Jepsen.Tests.Reports;

public sealed class ReportPageTests : IDisposable
{
    private static readonly Operation WriteOld = Operation.Put(1, "x", "old", call: 0).Returned(at: 10);
    private static readonly Operation WriteNew = Operation.Put(2, "x", "new", call: 20).Returned(at: 30);
    private static readonly Operation StaleRead = Operation.Get(3, "x", call: 40).ReturnedValue("old", at: 60);
    private static readonly Operation FreshRead = Operation.Get(1, "x", call: 50).ReturnedValue("new", at: 70);
    private static readonly Operation Elsewhere = Operation.Put(4, "y", "new", call: 45).Returned(at: 55);

    private readonly string _directory = Directory.CreateTempSubdirectory("report-").FullName;

    private string PageFile => Path.Combine(_directory, "report.html");

    private string HistoryPath => Path.Combine(_directory, "history.jsonl");

    public void Dispose() => Directory.Delete(_directory, recursive: true);

    [Fact]
    public void A_violation_opens_with_its_smallest_counterexample_and_keeps_the_surroundings()
    {
        var page = Draw([WriteOld, WriteNew, StaleRead, FreshRead, Elsewhere]);

        var section = page.Descendants("section").First();
        Assert.Equal("The smallest counterexample", section.Element("h2")!.Value);
        var drawing = All(section, "timeline")[0];
        Assert.Equal(["source: put \"x\" \"old\"", "placed: put \"x\" \"new\"", "offending: get \"x\" = \"old\""],
            All(drawing, "bar").Select(bar => $"{ClassesOf(bar)[1]}: {bar.Value}"));
        Assert.Equal(["next", "impossible"], drawing.Descendants("line").Select(line => ClassesOf(line)[0]));
        Assert.Equal(4, All(ById(page, "surroundings"), "bar").Count);
    }

    [Theory]
    [InlineData(1, "logical time", "40")]
    [InlineData(1_000_000, "time", "0.040000 s")]
    public void The_axis_tells_logical_times_from_real_ones(long scale, string name, string call)
    {
        var page = Draw([.. new[] { WriteOld, WriteNew, StaleRead }.Select(
            each => each with { Call = each.Call * scale, Return = each.Return * scale })]);

        Assert.Equal(name, All(page, "name")[0].Value);
        Assert.Contains(call, page.Descendants("td").Select(cell => cell.Value));
    }

    [Fact]
    public void Nothing_becomes_markup_and_the_page_loads_nothing()
    {
        const string text = "\"'><script>alert(1)</script><img src='x' onerror=\"alert(2)\"/>&amp;\u0001\u202e\uffff";
        var fault = new Fault(text, text, 0);
        Entry[] entries = [new() { Client = 1, Key = text, Op = text, Call = 0, Return = 5 }];
        var report = ReportOf([Operation.Put(1, text, "a", 0).Returned(10),
            Operation.Get(2, text, 20).ReturnedValue(text, 30)]) with
        {
            Explanation = text, Command = text, Tested = [(text, text)], LeftOut = [(text, text)], Faults = [fault],
            Entries = entries, Gaps = CallGaps.Of(entries, [fault], text),
        };

        var page = Draw(report);

        Assert.DoesNotContain(page.Descendants(), e => e.Name.LocalName is "script" or "link" or "iframe" or "img");
        Assert.DoesNotContain(page.Descendants().Attributes(), a => a.Name.LocalName is "src" or "href" or "onerror");
        Assert.DoesNotContain("url(", page.Descendants("style").Single().Value);
        Assert.EndsWith(@"onerror=""alert(2)""/>&amp;\u0001\u202E\uFFFF", ById(page, "command").Value);
        Assert.Contains("<script>alert(1)</script>", page.Descendants("code").Last().Value);
    }

    [Fact]
    public void Bars_overlap_exactly_where_the_operations_do_and_each_step_lies_within_its_bar()
    {
        var random = new Random(7);
        var calls = Enumerable.Range(0, 60).Select(i => (i * 4) + random.Next(6)).Order();
        List<Operation> operations =
            [.. calls.Select((call, i) => Operation.Put(i, "x", i, call).Returned(call + random.Next(15)))];
        operations.Add(Operation.Get(60, "x", 300).ReturnedValue(0, 300));

        var drawing = ById(Draw(operations), "surroundings");

        var bars = All(drawing, "bar").OrderBy(bar => Pixels(bar, "top")).ToList();
        foreach (var (first, firstBar) in operations.Zip(bars))
            foreach (var (second, secondBar) in operations.Zip(bars))
                Assert.Equal(first.Return < second.Call, Right(firstBar) < Pixels(secondBar, "left"));
        var points = All(drawing, "point");
        Assert.Equal(operations.Count, points.Count);
        Assert.Equal(points, points.OrderBy(point => Pixels(point, "left")));
        foreach (var point in points)
        {
            var bar = bars.Single(each => Pixels(each, "top") == Pixels(point, "top"));
            Assert.InRange(Pixels(point, "left"), Pixels(bar, "left"), Right(bar));
        }
    }

    [Fact]
    public void An_operation_of_unknown_outcome_reaches_to_the_end_and_its_client_continues_beneath()
    {
        var page = Draw([Operation.Put(1, "x", 1, call: 0), Operation.Put(1, "x", 2, call: 10).Failed(20),
            Operation.Get(2, "x", call: 30).ReturnedValue(1, 40)]);

        var drawing = ById(page, "operations");
        var unknown = All(drawing, "unknown").Single();
        Assert.All(All(drawing, "bar"), bar => Assert.True(Right(bar) <= Right(unknown)));
        Assert.True(Pixels(All(drawing, "failed").Single(), "top") > Pixels(unknown, "top"));
    }

    [Fact]
    public void An_empty_history_is_a_page_without_bars() => Assert.Empty(All(Draw([]), "bar"));

    [Fact]
    public void An_unknown_verdict_shows_its_explanation_and_the_undecided_key()
    {
        var report = ReportOf([Elsewhere, WriteOld, WriteNew]);
        var undecided = report.Judgement.Drawn with { Unresolved = [new(["x"], UndecidedReason.Memory)] };

        var page = Draw(report with
        {
            Verdict = Verdict.Unknown, Judgement = new(Verdict.Unknown, "", undecided), Explanation = "Why.\nRemedy.",
        });

        Assert.Equal("Unknown", page.Descendants("h1").Single().Value);
        Assert.Equal(["Why.", "Remedy."], All(page, "explanation").Select(paragraph => paragraph.Value));
        Assert.Equal(2, All(page, "bar").Count);
    }

    [Theory]
    [InlineData("cross-append", 2, 2)]
    [InlineData("cross-append", 300, 8)]
    [InlineData("bank", 3, 3)]
    public void A_cycle_is_a_graph_with_explained_edges(string workload, int length, int nodes)
    {
        File.WriteAllLines(HistoryPath, Enumerable.Range(0, length).Select(i => $$"""
            {"client":{{i}},"key":"","op":"txn","call":0,"return":9,"ok":true,"out":{"taken":true,"res":[null]},
            "in":{"if":[["k{{(i + 1) % length}}",null]],"then":[["put","k{{i}}","1"]],"else":[]} }
            """.ReplaceLineEndings("")));

        var cycle = All(Check(workload), "cycle").Single();

        Assert.Equal((nodes, nodes), (All(cycle, "node").Count, All(cycle, "edge").Count));
        Assert.Matches("^T1 → T2, read-write. T1 read \"k.*, which T2 wrote.$",
            cycle.Descendants("li").First().Value);
    }

    [Fact]
    public void A_finding_shows_the_lines_that_it_cites_from_its_part_of_a_combined_history()
    {
        Entry Acquire(long call, int token) => new()
        {
            Client = token, Key = "l", Op = "acquire", Out = token, Call = call, Return = call + 1,
            Outcome = Outcome.Completed, Workload = "lock",
        };
        using (var file = File.Create(HistoryPath))
        {
            HistoryFile.Write(file, [Acquire(0, 9) with { Op = "get", Out = null, Workload = null },
                Acquire(0, 1), Acquire(10, 7), Acquire(20, 5)]);
        }

        var finding = ById(Check("cas+lock"), "finding");

        Assert.StartsWith("l was acquired with token 5 (line 3)", All(finding, "reason").Single().Value);
        Assert.Equal(["acquire \"l\" = 1", "line 2: acquire \"l\" = 7", "line 3: acquire \"l\" = 5"],
            All(finding, "bar").Select(bar => bar.Value));
        Assert.Contains("refer to history.lock.jsonl", finding.Value);
    }

    [Fact]
    public void The_page_of_a_large_history_is_small()
    {
        const int count = 200_000;
        var random = new Random(1);
        List<Entry> entries = [.. Enumerable.Range(0, count).Select(i => new Entry
        {
            Client = 1, Key = "x", Op = "put", Call = i * 300_000L, Outcome = (Outcome)(i % 3),
            Return = (i * 300_000L) + (long)Math.Pow(10, 5 + (random.NextDouble() * 5)),
        })];
        List<Fault> faults = [.. Enumerable.Range(0, 20_000).Select(i => new Fault("kill", "kill", i * 3_000_000L))];
        var writes = Enumerable.Range(0, count).Select(i => Operation.Put(1, "x", i, i).Returned(i));

        var page = Draw(ReportOf([.. writes, Operation.Get(2, "x", count).ReturnedValue(17, count)]) with
        {
            Entries = entries, Faults = faults, Gaps = CallGaps.Of(entries, faults, "cas"),
        });

        Assert.Equal(3, All(All(page, "timeline")[0], "bar").Count);
        Assert.InRange(new FileInfo(PageFile).Length, 1, 1_500_000);
    }

    [Fact]
    public void Values_are_whole_until_the_page_reaches_its_limit()
    {
        var (old, fresh) = (new string('o', 1 << 20), new string('n', 5 << 20));

        var page = Draw([WriteOld with { Argument = old }, WriteNew with { Argument = fresh },
            StaleRead with { Result = old }]);

        Assert.Contains($"get \"x\" = \"{old}\"", page.Descendants("code").Select(cell => cell.Value));
        Assert.Contains("too large to show", page.Value);
        Assert.InRange(new FileInfo(PageFile).Length, 1, 4 << 20);
    }

    [Fact]
    public void The_command_of_a_run_has_its_seed_and_a_new_directory()
    {
        var options = new RunOptions
        {
            Workload = WorkloadList.Find("cas"), Nemeses = [], Directory = _directory, Server = "", Seed = 7,
            Arguments = ["--out", "here", "--nemesis", "none", "--seed=7", "--set", "A=it's"],
        };

        var report = Report.OfRun(options, new RunResult(Verdict.Unknown, null, ""), ReportOf([]).Judgement);

        Assert.Equal(@"tools/jepsen run --nemesis none --set 'A=it'\''s' --seed 7", report.Command);
    }

    private static string[] ClassesOf(XElement element) => ((string?)element.Attribute("class"))?.Split(' ') ?? [];

    private static List<XElement> All(XElement parent, string name) =>
        [.. parent.Descendants().Where(element => ClassesOf(element).Contains(name))];

    private static XElement ById(XElement page, string id) =>
        page.Descendants().Single(element => (string?)element.Attribute("id") == id);

    private static int Right(XElement bar) => Pixels(bar, "left") + Pixels(bar, "width");

    private static int Pixels(XElement element, string property) => int.Parse(
        element.Attribute("style")!.Value.Split(';').Select(each => each.Split(':'))
            .Single(each => each[0] == property)[1][..^2], CultureInfo.InvariantCulture);

    private RunReport ReportOf(List<Operation> operations)
    {
        var judgement = HistoryCheckResult.Of(History.Of(operations), CancellationToken.None);
        return new RunReport { Verdict = judgement.Verdict, Judgement = judgement, HistoryFile = HistoryPath };
    }

    private XElement Check(string workload)
    {
        CheckCommand.Run([HistoryPath, "--workload", workload, "--timeline", PageFile], TextWriter.Null, default);
        return Parse();
    }

    private XElement Draw(List<Operation> operations) => Draw(ReportOf(operations));

    private XElement Draw(RunReport report)
    {
        ReportPage.Write(PageFile, report);
        return Parse();
    }

    /// <summary>Parses the page as XML, which fails if it is not well formed.</summary>
    private XElement Parse()
    {
        using var reader = XmlReader.Create(PageFile, new XmlReaderSettings { DtdProcessing = DtdProcessing.Ignore });
        return XElement.Load(reader);
    }
}
