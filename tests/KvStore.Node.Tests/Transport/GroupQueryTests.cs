using Google.Protobuf;
using KvStore.Node.Peer;

namespace KvStore.Node.Tests.Transport;

public sealed class GroupQueryTests
{
    /// <summary>The bytes were encoded with the schema of release 0.6.0, which has no oneof.</summary>
    [Theory]
    [InlineData("2a0d0a040807100212030a01611800",
        """{ "route": { "rangeId": "7", "epoch": "2" }, "intervals": [ { "start": "YQ==" } ], "since": "0" }""")]
    [InlineData("2a022000", """{ "rangesOfGroup": "0" }""")]
    [InlineData("2a022803", """{ "statisticsOfGroup": "3" }""")]
    [InlineData("2a03a00103", """{ "inheritedHoldsOfGroup": "3" }""")]
    [InlineData("2a03a80100", """{ "awaitedMapRevision": "0" }""")]
    [InlineData("2a03b00101", """{ "mapRevisionOfLeader": true }""")]
    [InlineData("2a052003e00309", """{ "rangesOfGroup": "3", "copiesOfEntry": "9" }""")]
    [InlineData("2a05e20d020804", """{ "indexStep": { "indexId": "4" } }""")]
    [InlineData("2a05b20e023805", """{ "keyRead": { "limit": 5 } }""")]
    [InlineData("2a09ba0e0612040a020807", """{ "groupRevisions": { "ranges": [ { "route": { "rangeId": "7" } } ] } }""")]
    public void A_query_is_read_and_written_as_in_earlier_releases(string bytes, string json)
    {
        var call = new GroupCall { Query = GroupQuery.Parser.ParseJson(json) };

        Assert.Equal(call, GroupCall.Parser.ParseFrom(Convert.FromHexString(bytes)));
        Assert.Equal(bytes, Convert.ToHexStringLower(call.ToByteArray()));
    }
}
