using Google.Protobuf;
using KvStore.Etcd.V3;
using static KvStore.Server.Tests.Etcd.Data.EtcdCaller;
using static KvStore.Server.Tests.Etcd.Data.EtcdWatchCall;

namespace KvStore.Server.Tests.Etcd.Data;

public sealed class EtcdWatchTests(EtcdNode node) : IClassFixture<EtcdNode>, IDisposable
{
    private readonly EtcdCaller _etcd = node.Etcd;
    private readonly EtcdWatchCall _stream = node.Etcd.Watch();

    public void Dispose() => _stream.Dispose();

    [Fact]
    public async Task Ids_count_from_zero_and_responses_follow_the_order_of_the_requests()
    {
        WatchCreateRequest[] requests =
        [
            Of(Key("ids")), new() { Key = Bytes("ids"), WatchId = 1 }, new(), new() { WatchId = 1 },
            Of(Key("ids"), start: -1), new() { Key = Bytes("b"), RangeEnd = Bytes("a") },
        ];
        foreach (var request in requests) await _stream.SendAsync(request);
        await _stream.CancelAsync(404);
        await _stream.CancelAsync(1);

        (long, bool, bool, string)[] expected =
        [
            (0, true, false, ""), (1, true, false, ""), (2, true, false, ""),
            (-1, true, true, "mvcc: duplicate watch ID provided on the WatchStream"),
            (-1, true, true, "etcdserver: mvcc: required revision has been compacted"),
            (-1, true, true, "mvcc: watcher range is empty"), (1, false, true, ""),
        ];
        foreach (var each in expected)
        {
            var response = await _stream.NextAsync();
            Assert.Equal(each, (response.WatchId, response.Created, response.Canceled, response.CancelReason));
        }
    }

    [Fact]
    public async Task A_watch_outlives_the_half_close_and_reports_previous_entries()
    {
        var create = Of(Folder("events"));
        create.PrevKv = true;
        var before = (await _stream.CreateAsync(create)).Header.Revision;
        await _stream.HalfCloseAsync();
        await _etcd.PutAsync("events/a", "1");
        await _etcd.DeleteAsync(new() { Key = Bytes("events/a") });

        var entry = new KeyValue
        {
            Key = Bytes("events/a"), Value = Bytes("1"), CreateRevision = before + 1, ModRevision = before + 1,
            Version = 1,
        };
        var deletion = new Event
        {
            Type = Event.Types.EventType.Delete, Kv = new() { Key = entry.Key, ModRevision = before + 2 },
            PrevKv = entry,
        };
        Assert.Equal([new Event { Kv = entry }, deletion], await _stream.EventsAsync(2));
    }

    [Fact]
    public async Task A_watch_can_start_at_the_compaction_revision_but_not_before()
    {
        await _etcd.PutAsync("compacted");
        var kept = (await _etcd.DeleteAsync(new() { Key = Bytes("compacted") })).Header.Revision;
        await _etcd.CompactAsync(kept);

        Assert.False((await _stream.CreateAsync(Of(Key("compacted"), kept - 1))).Canceled);
        var canceled = await _stream.NextAsync();
        Assert.Equal((0, true, kept), (canceled.WatchId, canceled.Canceled, canceled.CompactRevision));
        await _stream.CreateAsync(Of(Key("compacted"), kept));
        Assert.Equal(kept, Assert.Single(await _stream.EventsAsync(1)).Kv.ModRevision);
    }

    /// <summary>
    /// Some clients resume a watch after the revision in a response header. The header's revision must therefore be
    /// lower than the revision of every event that has not been sent yet.
    /// </summary>
    [Fact]
    public async Task The_header_of_a_watch_that_catches_up_stays_below_the_next_event()
    {
        var put = new PutRequest { Key = Bytes("behind"), Value = ByteString.CopyFrom(new byte[700_000]) };
        var first = (await _etcd.PutAsync(put)).Header.Revision;
        await _etcd.PutAsync(put);
        await _etcd.PutAsync("unwatched");
        await _stream.CreateAsync(Of(Key("behind"), first));

        Assert.Equal(first, (await _stream.NextAsync()).Header.Revision);
        Assert.Equal(first + 1, Assert.Single((await _stream.NextAsync()).Events).Kv.ModRevision);
    }

    [Fact]
    public async Task A_watch_from_the_future_reports_nothing_earlier()
    {
        var newest = await _etcd.PutAsync("future");
        Assert.Equal(newest, (await _stream.CreateAsync(Of(Key("future"), newest + 3))).Header.Revision);
        await _stream.RequestProgressAsync();
        // The next response confirms this second watch, which shows that the server ignored the progress request.
        await _stream.CreateAsync(Of(Key("other")));
        for (var i = 0; i < 3; i++) await _etcd.PutAsync("future");

        Assert.Equal(newest + 3, Assert.Single(await _stream.EventsAsync(1)).Kv.ModRevision);
    }

    [Fact]
    public async Task A_watch_that_filters_out_everything_still_makes_progress()
    {
        var create = Of(Key("filtered"));
        create.Filters.AddRange(Enum.GetValues<WatchCreateRequest.Types.FilterType>());
        await _stream.CreateAsync(create);
        var newest = await _etcd.PutAsync("filtered");
        await _stream.RequestProgressAsync();

        var progress = await _stream.NextAsync();
        Assert.Equal((-1, 0, newest), (progress.WatchId, progress.Events.Count, progress.Header.Revision));
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task Only_a_watch_that_asks_for_them_gets_periodic_notifications()
    {
        await _stream.CreateAsync(Of(Key("quiet")));
        await _stream.CreateAsync(new() { Key = Bytes("quiet"), ProgressNotify = true });

        var progress = await _stream.NextAsync();
        Assert.Equal((1, 0, false), (progress.WatchId, progress.Events.Count, progress.Canceled));
    }

    [Fact]
    public async Task A_progress_notification_lies_exactly_between_the_events_of_all_watches()
    {
        const int writes = 100;
        var first = await _etcd.PutAsync("busy") + 1;
        await _stream.CreateAsync(Of(Key("busy")));
        var writing = Task.Run(async () =>
        {
            for (var i = 0; i < writes; i++) await _etcd.PutAsync("busy");
        });
        await _stream.SendAsync(Of(Key("busy"), first - 1));
        await _stream.RequestProgressAsync();

        long[] delivered = [first - 1, first - 2];
        for (long progress = 0; progress < first - 1 + writes;)
        {
            var response = await _stream.NextAsync();
            foreach (var change in response.Events) Assert.Equal(++delivered[response.WatchId], change.Kv.ModRevision);
            if (response.WatchId != -1) continue;
            progress = response.Header.Revision;
            Assert.Equal([progress, progress], delivered);
            await _stream.RequestProgressAsync();
        }
        await writing;
    }

    [Theory]
    [InlineData(false, "3")]
    [InlineData(true, "1+ 1+ 1")]
    public async Task A_revision_is_split_only_into_fragments(bool fragment, string pieces)
    {
        var value = ByteString.CopyFrom(new byte[700_000]);
        for (var i = 0; i < 3; i++) await _etcd.PutAsync(new PutRequest { Key = Bytes($"split/{i}"), Value = value });
        var create = Of(Folder("split"));
        (create.PrevKv, create.Fragment) = (true, fragment);
        await _stream.CreateAsync(create);
        await _etcd.DeleteAsync(new() { Key = create.Key, RangeEnd = create.RangeEnd });

        foreach (var piece in pieces.Split(' '))
        {
            var response = await _stream.NextAsync();
            Assert.Equal(piece, $"{response.Events.Count}{(response.Fragment ? "+" : "")}");
        }
    }
}
