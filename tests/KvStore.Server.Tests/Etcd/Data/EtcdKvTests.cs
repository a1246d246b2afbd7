using Google.Protobuf;
using KvStore.Etcd.V3;
using static KvStore.Etcd.V3.Compare.Types;
using static KvStore.Etcd.V3.RangeRequest.Types;
using static KvStore.Server.Tests.Etcd.Data.EtcdCaller;

namespace KvStore.Server.Tests.Etcd.Data;

public sealed class EtcdKvTests(EtcdNode node) : IClassFixture<EtcdNode>
{
    private readonly EtcdCaller _etcd = node.Etcd;

    [Fact]
    public async Task A_put_can_return_the_previous_entry_and_keep_its_value_or_lease()
    {
        var lease = (await _etcd.GrantAsync()).ID;
        var created = await _etcd.PutAsync("put", "1", lease);
        var second = await _etcd.PutAsync(
            new PutRequest { Key = Bytes("put"), Value = Bytes("2"), IgnoreLease = true, PrevKv = true });
        var third = await _etcd.PutAsync(new PutRequest { Key = Bytes("put"), IgnoreValue = true, PrevKv = true });

        Assert.Equal(("1", created + 1), (second.PrevKv.Value.ToStringUtf8(), second.Header.Revision));
        Assert.Equal(lease, third.PrevKv.Lease);
        Assert.Equal(
            new KeyValue
            {
                Key = Bytes("put"), Value = Bytes("2"), CreateRevision = created, ModRevision = created + 2,
                Version = 3,
            },
            Assert.Single((await _etcd.RangeAsync(Key("put"))).Kvs));
    }

    [Fact]
    public async Task The_count_ignores_limit_and_filters_and_only_the_limit_sets_more()
    {
        var first = await _etcd.PutAsync("count/a", "3");
        await _etcd.PutAsync("count/b", "1");
        await _etcd.PutAsync("count/c", "2");

        await CheckAsync("count/a count/b", more: true, range => range.Limit = 2);
        await CheckAsync("count/a count/b count/c", more: false, range => range.Limit = 3);
        await CheckAsync("count/a count/b count/c", more: false, range => (range.Limit, range.Revision) = (-1, -1));
        await CheckAsync("count/b count/c", more: false, range => range.MinModRevision = first + 1);
        await CheckAsync("count/a", more: false, range => (range.MaxCreateRevision, range.Limit) = (first, 1));
        await CheckAsync("", more: false, range => range.MaxModRevision = -1);
        await CheckAsync("", more: false,
            range => (range.CountOnly, range.Limit, range.MinModRevision) = (true, 1, 999));
        await CheckAsync("count/b count/c count/a", more: false, range => range.SortTarget = SortTarget.Value);
        await CheckAsync("count/c", more: true,
            range => (range.SortTarget, range.SortOrder, range.Limit) = (SortTarget.Create, SortOrder.Descend, 1));

        async Task CheckAsync(string keys, bool more, Action<RangeRequest> change)
        {
            var range = Folder("count");
            change(range);
            var nested = (await _etcd.TxnAsync(Get(range))).Responses[0].ResponseRange;
            Assert.All([await _etcd.RangeAsync(range), nested],
                response => Assert.Equal((keys, more, 3), (KeysOf(response.Kvs), response.More, response.Count)));
        }
    }

    [Fact]
    public async Task A_filter_hides_a_single_key_but_still_counts_it()
    {
        var written = await _etcd.PutAsync("single", "1");
        var hidden = await _etcd.RangeAsync(new() { Key = Bytes("single"), MinModRevision = written + 1 });
        var bare = await _etcd.RangeAsync(new() { Key = Bytes("single"), KeysOnly = true, Serializable = true });

        Assert.Equal((1, 0), (hidden.Count, hidden.Kvs.Count));
        Assert.Empty(Assert.Single(bare.Kvs).Value);
    }

    [Fact]
    public async Task A_read_of_the_past_has_the_newest_revision_in_its_header()
    {
        var old = await _etcd.PutAsync("past/a", "old");
        var newest = await _etcd.PutAsync("past/a", "new");
        foreach (var range in (RangeRequest[])[Key("past/a"), Folder("past")])
        {
            range.Revision = old;
            var response = await _etcd.RangeAsync(range);
            Assert.Equal(("old", newest), (response.Kvs[0].Value.ToStringUtf8(), response.Header.Revision));
        }
    }

    [Fact]
    public async Task One_response_joins_several_native_pages_and_may_exceed_the_native_limit()
    {
        var value = ByteString.CopyFrom(new byte[1_400_000]);
        for (var i = 0; i < 6; i++) await _etcd.PutAsync(new PutRequest { Key = Bytes($"large/{i}"), Value = value });
        var limited = Folder("large");
        limited.Limit = 5;

        var (all, some) = (await _etcd.RangeAsync(Folder("large")), await _etcd.RangeAsync(limited));

        Assert.Equal((6, 6, false), (all.Kvs.Count, all.Count, all.More));
        Assert.Equal(("large/0 large/1 large/2 large/3 large/4", 6, true), (KeysOf(some.Kvs), some.Count, some.More));
        var deleted = await _etcd.DeleteAsync(new() { Key = limited.Key, RangeEnd = limited.RangeEnd, PrevKv = true });
        Assert.Equal(all.Kvs, deleted.PrevKvs);
    }

    [Fact]
    public async Task An_end_of_one_zero_byte_is_unbounded_and_an_end_below_the_key_is_empty()
    {
        await _etcd.PutAsync("zz1");
        var newest = await _etcd.PutAsync("zz2");

        Assert.Equal(0, (await _etcd.RangeAsync(new() { Key = Bytes("zz2"), RangeEnd = Bytes("zz1") })).Count);
        var nothing = await _etcd.DeleteAsync(new() { Key = Bytes("zz2"), RangeEnd = Bytes("zz2") });
        Assert.Equal((0, newest), (nothing.Deleted, nothing.Header.Revision));
        var deleted = await _etcd.DeleteAsync(new() { Key = Bytes("zz"), RangeEnd = Bytes("\0"), PrevKv = true });
        Assert.Equal(("zz1 zz2", 2, newest + 1), (KeysOf(deleted.PrevKvs), deleted.Deleted, deleted.Header.Revision));
    }

    [Theory]
    [InlineData("absent", "", "Version", "Equal", 0, true)]
    [InlineData("absent", "", "Value", "NotEqual", 0, false)]
    [InlineData("absent/", "absent0", "Mod", "Equal", 0, true)]
    [InlineData("absent/", "absent0", "Mod", "Greater", 0, false)]
    [InlineData("absent/", "absent0", "Value", "NotEqual", 0, false)]
    [InlineData("absent/", "absent0", "Create", "Less", -1, false)]
    [InlineData("present/", "present0", "Mod", "Greater", 0, true)]
    [InlineData("present/", "present0", "Version", "Equal", 0, false)]
    [InlineData("present/a", "a", "Version", "Equal", 0, true)]
    [InlineData("present/a", "", "Version", "Greater", -1, true)]
    [InlineData("present/a", "", "Version", "Less", -1, false)]
    [InlineData("present/a", "", "Lease", "NotEqual", -5, true)]
    public async Task Comparisons_treat_missing_keys_and_negative_numbers_as_etcd_does(string key, string end,
        string target, string result, long number, bool holds)
    {
        await _etcd.PutAsync("present/a");
        var compare = new Compare
        {
            Key = Bytes(key), RangeEnd = Bytes(end), Target = Enum.Parse<CompareTarget>(target),
            Result = Enum.Parse<CompareResult>(result),
        };
        if (target == "Version") compare.Version = number;
        else if (target == "Create") compare.CreateRevision = number;
        else if (target == "Lease") compare.Lease = number;

        Assert.Equal(holds, (await _etcd.TxnAsync(new TxnRequest { Compare = { compare } })).Succeeded);
    }

    [Fact]
    public async Task Each_result_of_a_transaction_has_the_revision_at_which_it_ran()
    {
        var before = await _etcd.PutAsync("txn/a");
        var response = await _etcd.TxnAsync(Get(Folder("txn")),
            new RequestOp { RequestTxn = new() { Success = { Put("txn/b") } } }, Get(Folder("txn")));

        var (first, nested, last) = (response.Responses[0].ResponseRange, response.Responses[1].ResponseTxn,
            response.Responses[2].ResponseRange);
        Assert.Equal((before, 1), (first.Header.Revision, first.Count));
        Assert.Equal((0, before + 1), (nested.Header.Revision, nested.Responses[0].ResponsePut.Header.Revision));
        Assert.Equal((before + 1, 2, before + 1), (last.Header.Revision, last.Count, response.Header.Revision));
    }

    [Fact]
    public async Task An_empty_transaction_succeeds_without_a_revision()
    {
        var newest = await _etcd.PutAsync("empty");
        var response = await _etcd.TxnAsync(new RequestOp { RequestTxn = new TxnRequest() });

        Assert.Equal((true, true, newest),
            (response.Succeeded, response.Responses[0].ResponseTxn.Succeeded, response.Header.Revision));
    }

    [Fact]
    public async Task Status_names_the_version_that_enables_progress_requests_and_the_leader()
    {
        var newest = await _etcd.PutAsync("status");
        var status = await _etcd.Maintenance.StatusAsync(new StatusRequest(), Patient);

        Assert.Equal(("3.6.0", status.Header.MemberId, newest),
            (status.Version, status.Leader, status.Header.Revision));
        Assert.True(status is { DbSize: > 0, RaftTerm: > 0, Header.ClusterId: not 0, Errors.Count: 0 });
    }
}
