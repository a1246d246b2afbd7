using KvStore.Client.Internal.Wire;
using KvStore.Shared.Wire;

namespace KvStore.Client.Tests;

public sealed class ResponseFieldsTests
{
    [Fact]
    public void Fields_of_every_wire_type_are_read_or_skipped() =>
        Assert.Equal([(1, 300UL, ""), (2, 0UL, ""), (3, 0UL, "AB"), (16, 0UL, "")],
            Read("08AC02" + "110102030405060708" + "1A01AB" + "850101020304"));

    [Theory]
    [InlineData("08AC")]
    [InlineData("1A02AB")]
    [InlineData("0F")]
    [InlineData("080180")]
    public void A_malformed_response_is_an_error(string hex) => Assert.Throws<FormatException>(() => Read(hex));

    private static List<(int, ulong, string)> Read(string hex)
    {
        var fields = new List<(int, ulong, string)>();
        var reader = new WireReader(Convert.FromHexString(hex));
        while (reader.TryReadField(out var number, out var value, out var bytes))
            fields.Add((number, value, Convert.ToHexString(bytes)));
        return fields;
    }
}
