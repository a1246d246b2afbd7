using System.Reflection;
using System.Text;
using KvStore.Node;
using KvStore.Node.Time;
using KvStore.Node.Transactions;
using KvStore.Raft;
using KvStore.Server.Diagnostics;
using KvStore.Server.Metrics;
using KvStore.Shared.Text;
using KvStore.Simulation.MemoryStorage;
using KvStore.StateMachine.Transactions;
using KvStore.Storage.FileSystem;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;

namespace KvStore.Server.Tests.Diagnostics;

public sealed class JournalTests
{
    private const string Directory = "/node";
    private readonly MemoryFileSystem _disk = new();
    private readonly Clocks _clocks = new();
    private readonly LineLog _log = new();

    public JournalTests() => _disk.CreateDirectory(Directory);

    [Fact]
    public void Records_survive_a_restart_and_a_torn_line_spoils_no_other()
    {
        var election = new JournalRecord(JournalKind.Election, "elected")
        {
            Node = 2, Group = 0, Sequence = "group/0", Position = 7, Time = _clocks.GetUtcNow(),
        };
        using (var first = Open()) first.Add(election);
        using (var file = _disk.Open($"{Directory}/{JournalFile.Name}", FileOpen.OpenExisting))
            file.WriteAt("{\"kind\":\"Future\",\"message\":\"\"}\n{}\nnull\n{\"kind\":\"Sta"u8, file.Length);
        using (var second = Open()) second.Add(new(JournalKind.Election, "again"));

        using var third = Open();
        Assert.Equal([election, new(JournalKind.Election, "again") { Time = election.Time }], third.ReadEvents());
    }

    [Fact]
    public void A_flood_displaces_only_its_own_kind_and_the_file_stays_bounded()
    {
        const int flood = RecentRecords.PerKindMax;
        using (var journal = Open()) journal.Add(new(JournalKind.Election, "elected"));
        for (var round = 0; round < 6; round++)
        {
            using var journal = Open();
            for (var i = 0; i < flood; i++) journal.Add(new(JournalKind.Stall, $"{round}"));
        }

        using var last = Open();
        Assert.Equal(["elected", .. Enumerable.Repeat("5", flood)], last.ReadEvents().Select(each => each.Message));
        Assert.InRange(new JournalFile(_disk, Directory).Read().Count, flood, 4 * flood + 2);
        for (var i = 0; i < 100; i++) last.Add(new(JournalKind.Warning, new string('x', 10_000)));
        Assert.InRange(last.ReadLog().Sum(line => line.Message.Length), 100_000, 200_000);
    }

    [Fact]
    public void A_full_disk_loses_no_record_once_it_has_room_again()
    {
        _disk.CapacityBytes = _disk.UsedBytes;
        using (var journal = Open())
        {
            journal.Add(new(JournalKind.Node, "full"));
            _log.Await("may not survive a restart");
            journal.Add(new(JournalKind.Node, "still full"));
            Assert.Equal(2, journal.ReadEvents().Count());
            _disk.CapacityBytes = 1 << 20;
        }
        using var next = Open();
        Assert.Equal(["full", "still full"], next.ReadEvents().Select(each => each.Message));
    }

    [Fact]
    public void An_event_keeps_its_age_when_the_wall_clock_is_set()
    {
        using var journal = Open();
        journal.Add(new(JournalKind.Stall, "stalled"), age: TimeSpan.FromSeconds(2));
        _clocks.Now += TimeSpan.FromSeconds(10);
        _clocks.Step = TimeSpan.FromHours(-1);
        Assert.Equal(TimeSpan.FromSeconds(12), _clocks.GetUtcNow() - Assert.Single(journal.ReadEvents()).Time);
    }

    [Theory]
    [InlineData("user/hidden")]
    [InlineData("it's 'quite' hidden'")]
    [InlineData("hidden/ä")]
    public void A_logged_key_reaches_neither_the_log_nor_the_event(string key)
    {
        using var journal = Open();
        using var loggers = new JournalLoggers(NullLoggerFactory.Instance, journal);
        TransactionLogMessages.Stuck(loggers.CreateLogger("Node"), new GroupId(3), default,
            KeyText.Of(Encoding.UTF8.GetBytes(key)), seconds: 30, new GroupId(4));
        ServerLogMessages.Failed(loggers.CreateLogger("Server"), "apply",
            new FormatException($"'{key}\n' is not a number"));

        var records = journal.ReadEvents().Concat(journal.ReadLog()).ToList();
        Assert.Equal([JournalKind.Stall, JournalKind.Node, JournalKind.Warning, JournalKind.Warning],
            records.Select(record => record.Kind));
        Assert.Equal(3UL, records[0].Group);
        Assert.Contains("starting at [redacted], for 30 s", records[0].Message, StringComparison.Ordinal);
        Assert.EndsWith("FormatException: [redacted] is not a number", records[3].Message, StringComparison.Ordinal);
        Assert.All(records, record => Assert.DoesNotMatch("hidden|68696464656e", record.Message));
    }

    [Theory]
    [InlineData("this node's clock and that node's", "this node's clock and that node's")]
    [InlineData("a reason that was cut off in 'a ke", "a reason that was cut off in [redacted]")]
    [InlineData("https://me:p@ss@host:1/key?x=y: failed", "https://[redacted]@host:1/[redacted] failed")]
    [InlineData("http://a:1,http://b:2", "http://a:1,http://b:2")]
    public void Only_input_is_redacted(string message, string expected) =>
        Assert.Equal(expected, Redaction.OfMessage(message));

    [Fact]
    public void Metrics_lose_the_labels_that_name_keys() => Assert.EndsWith(
        "large{keyspace=\"app\",prefix=\"[redacted]\",command=\"[redacted]\"} 1\n",
        PrometheusText.Of([NodeInspection.WithoutKeys(new("large", "", MetricKind.Gauge,
            [new([new("keyspace", "app"), new("prefix", "a/"), new("command", "spread a/")], 1)]))]),
        StringComparison.Ordinal);

    [Fact]
    public void Every_message_that_is_listed_as_an_event_exists()
    {
        var messages = from type in (Type[])[typeof(KvNode), typeof(KvStoreServer), typeof(IFileSystem)]
                       from declaring in type.Assembly.GetTypes()
                       from method in declaring.GetMethods(BindingFlags.Public | BindingFlags.Static)
                       from message in method.GetCustomAttributes<LoggerMessageAttribute>()
                       select (message.EventId, (string?)method.Name);
        Assert.Empty(JournalLoggers.Events.Keys.Except(messages));
    }

    private EventJournal Open()
    {
        var journal = new EventJournal(_clocks, _clocks);
        journal.Open(new JournalFile(_disk, Directory), _log);
        return journal;
    }

    private sealed class Clocks : TimeProvider, ITimeSource
    {
        public MonotonicTime Now { get; set; }

        public TimeSpan Step { get; set; }

        public override DateTimeOffset GetUtcNow() => DateTimeOffset.UnixEpoch + (Now - default(MonotonicTime)) + Step;
    }
}
