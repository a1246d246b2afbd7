using System.Text;
using KvStore.StateMachine;
using KvStore.StateMachine.Indexes;
using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Refusals;
using KvStore.Storage.Engine;
using static KvStore.Node.Tests.IndexedWrites.Accounts;
using static KvStore.Node.Tests.StateMachine.GroupHarness;

namespace KvStore.Node.Tests.IndexedWrites;

public sealed class TenantKeysTests
{
    [Theory]
    [InlineData("t/", 1, "", "t/ab/1", "6B0161622F737900", """["ab","x"]""")]
    [InlineData("", 2, "u/", "a/b/u/1", "6B02612F622F737900", """["a/b","x"]""")]
    [InlineData("t/", 1, "u", "t//u", "6B012F737900", """["","x"]""")]
    public void An_entry_begins_with_the_tenant_of_its_key(string prefix, uint segments, string subprefix, string key,
        string entry, string values)
    {
        Assert.Null(Schema(prefix, segments, subprefix).Derive(Bytes(key).Span, """{"a":"x"}"""u8, out var entries));
        Assert.Equal((entry, values), (Convert.ToHexString(Assert.Single(entries)), IndexValues.Describe(entries[0])));
    }

    [Theory]
    [InlineData("t/a")]
    [InlineData("t/a/u")]
    [InlineData("t/a/files/u/1")]
    public void Any_other_key_may_have_any_value(string key)
    {
        Assert.Null(Schema("t/", 1, "u/").Derive(Bytes(key).Span, "not JSON"u8, out var entries));
        Assert.Empty(entries);
    }

    [Fact]
    public void A_tenant_may_have_any_bytes_and_counts_towards_the_size_of_an_entry()
    {
        var schema = Schema("", 1, "");
        Assert.Null(schema.Derive([0xFF, 0, (byte)'/'], """{"a":"x"}"""u8, out var entries));
        Assert.Equal("6B01FF002F737900", Convert.ToHexString(Assert.Single(entries)));
        Assert.Equal(RefusalCode.EntryTooLarge,
            schema.Derive(Bytes(new string('t', 1024) + "/").Span, """{"a":"x"}"""u8, out _)?.Code);
    }

    /// <summary>The bounds are all keys of up to three characters after the prefix, and the records have six.</summary>
    [Theory]
    [InlineData("", 1, "")]
    [InlineData("t/", 1, "/")]
    [InlineData("t/", 2, "")]
    public void A_bound_between_records_divides_the_entries_of_their_tenants_alike(string prefix, uint segments,
        string subprefix)
    {
        var tenants = Schema(prefix, segments, subprefix).Tenants!;
        var records = KeysUpTo(6).Where(key => tenants.IsRecord(key))
            .ToLookup(key => Encoding.Latin1.GetString(tenants.Encode(key)))
            .Where(tenant => tenant.Count() > 1).ToList();
        foreach (var bound in KeysUpTo(3).Skip(1))
        {
            foreach (var keys in new KeyBounds[] { new(bound, default), new(default, bound) })
            {
                var (touched, within) = (tenants.EntriesTouchedBy(keys), tenants.EntriesWithin(keys));
                Assert.All(records, tenant => Assert.Equal(
                    (tenant.Any(key => keys.Contains(key)), tenant.All(key => keys.Contains(key))),
                    (touched.Covers(EntriesOf(tenant.Key)), within.Overlaps(EntriesOf(tenant.Key)))));
            }
        }

        IEnumerable<byte[]> KeysUpTo(int length) => length == 0 ? [Bytes(prefix).ToByteArray()]
            : KeysUpTo(length - 1).SelectMany(key => "./0".Select(next => (byte[])[.. key, (byte)next]))
                .Prepend(Bytes(prefix).ToByteArray());

        static KeyBounds EntriesOf(string tenant) => KeyBounds.Prefix(Encoding.Latin1.GetBytes(tenant));
    }

    private static IndexSchema Schema(string prefix, uint segments, string subprefix) => new(KeyspaceId.None,
        new(Index("x", Tenant(segments, subprefix), new IndexField { Pointer = "/a" })) { Prefix = Bytes(prefix) });
}
