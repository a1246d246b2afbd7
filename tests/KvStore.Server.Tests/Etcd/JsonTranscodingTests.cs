using System.Buffers;
using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using Google.Protobuf;
using Google.Protobuf.Reflection;
using KvStore.Etcd.Json;
using KvStore.Etcd.V3;
using KvStore.Server.Methods;

namespace KvStore.Server.Tests.Etcd;

public sealed class JsonTranscodingTests
{
    private static readonly MethodDescriptor[] Methods =
    [
        .. new[]
        {
            KV.Descriptor, Watch.Descriptor, Lease.Descriptor, Cluster.Descriptor, Maintenance.Descriptor,
            Auth.Descriptor, KvStore.Etcd.V3.Locking.Lock.Descriptor, KvStore.Etcd.V3.Locking.Election.Descriptor,
        }.SelectMany(service => service.Methods),
    ];

    /// <summary>etcd serves RangeStream only over gRPC.</summary>
    [Fact]
    public void Every_method_has_a_path() =>
        Assert.Equal(Methods.Where(method => method.Name != "RangeStream")
                .Select(method => $"/{method.Service.FullName}/{method.Name}").Order(),
            MethodTable.All.Where(method => method.Paths.Length > 0).Select(method => method.FullName).Order());

    /// <summary>
    /// The server has its own JSON formatter, because the one in the protobuf library needs reflection.
    /// </summary>
    [Fact]
    public void Random_messages_of_every_type_match_the_formatter_of_the_protobuf_library()
    {
        var random = new Random(1);
        var formatter = new JsonFormatter(JsonFormatter.Settings.Default.WithPreserveProtoFieldNames(true));
        foreach (var type in Methods.SelectMany(method => new[] { method.InputType, method.OutputType }))
            for (var i = 0; i < 20; i++)
            {
                var message = RandomMessage(type, random, depth: 0);
                var (ours, theirs) = (Format(message), formatter.Format(message));
                Assert.True(JsonNode.DeepEquals(JsonNode.Parse(ours), JsonNode.Parse(theirs)), $"{ours}\n{theirs}");
                Assert.Equal(message, Parse(ours, type));
                Assert.Equal(message, Parse(JsonFormatter.Default.Format(message), type));
            }
    }

    [Theory]
    [InlineData("""{"limit":5,"revision":"-1","sortOrder":2}""", """{"limit":"5","revision":"-1","sort_order":"DESCEND"}""")]
    [InlineData("""{"limit":30.0,"revision":1e3}""", """{"limit":"30","revision":"1000"}""")]
    [InlineData("""{"key":"YQ","range_end":"YWJj-w"}""", """{"key":"YQ==","range_end":"YWJj+w=="}""")]
    [InlineData("""{"key":"YR==","range_end":"YWJ"}""", """{"key":"YQ==","range_end":"YWI="}""")]
    [InlineData("""{"key":"YW\nJj\n","range_end":""}""", """{"key":"YWJj"}""")]
    [InlineData("""{"key":null,"retry":{"a":[1]},"keys_only":false}""", "{}")]
    public void Input_is_lenient(string json, string expected) =>
        Assert.Equal(RangeRequest.Parser.ParseJson(expected), Parse(json, RangeRequest.Descriptor));

    [Theory]
    [InlineData("[]", "expected a JSON object")]
    [InlineData("""{"compare":{}}""", "'compare': expected an array")]
    [InlineData("""{"compare":[null]}""", "'compare': expected an object")]
    [InlineData("""{"compare":[{"key":"a!"}]}""", "'key': expected base64")]
    [InlineData("""{"compare":[{"key":"Y==="}]}""", "'key': expected base64")]
    [InlineData("""{"compare":[{"key":1}]}""", "'key': expected a string")]
    [InlineData("""{"compare":[{"target":"AGE"}]}""", "'target': expected one of VERSION, CREATE, MOD, VALUE, LEASE")]
    [InlineData("""{"compare":[{"target":"\ud800"}]}""", "not valid Unicode")]
    [InlineData("""{"compare":[{"version":1.5}]}""", "'version': expected an integer")]
    [InlineData("""{"compare":[{"version":"9223372036854775808"}]}""", "'version': expected an integer")]
    [InlineData("""{"success":[{"request_put":{"prev_kv":1}}]}""", "'prev_kv': expected true or false")]
    public void Invalid_input_names_the_field(string json, string expected) =>
        Assert.Contains(expected, Assert.Throws<JsonException>(() => Parse(json, TxnRequest.Descriptor)).Message,
            StringComparison.Ordinal);

    private static IMessage Parse(string json, MessageDescriptor type) =>
        JsonToProtobuf.Parse(Encoding.UTF8.GetBytes(json), options: default, type, countObject: () => { });

    private static string Format(IMessage message)
    {
        var buffer = new ArrayBufferWriter<byte>();
        using (var json = new Utf8JsonWriter(buffer)) ProtobufToJson.Write(json, message);
        return Encoding.UTF8.GetString(buffer.WrittenSpan);
    }

    private static IMessage RandomMessage(MessageDescriptor type, Random random, int depth)
    {
        var message = type.Parser.ParseFrom(ByteString.Empty);
        foreach (var field in type.Fields.InDeclarationOrder().Where(_ => depth < 4 && random.Next(4) > 0))
        {
            if (!field.IsRepeated) field.Accessor.SetValue(message, ValueOf(field));
            else
                for (var count = random.Next(3); count > 0; count--)
                    ((System.Collections.IList)field.Accessor.GetValue(message)).Add(ValueOf(field));
        }
        return message;

        object ValueOf(FieldDescriptor field) => field.FieldType switch
        {
            FieldType.Message => RandomMessage(field.MessageType, random, depth + 1),
            FieldType.Enum => Enum.ToObject(field.EnumType.ClrType, random.Next(-1, 4)),
            FieldType.Bool => random.Next(2) == 0,
            FieldType.String => random.GetString("aé\"\n<", random.Next(5)),
            FieldType.Bytes => ByteString.CopyFrom(random.GetItems<byte>([0, 97, 251, 255], random.Next(200))),
            FieldType.Int64 => random.GetItems([0, 1, -1, 300, long.MinValue, long.MaxValue], 1)[0],
            FieldType.UInt64 => random.GetItems([0UL, 128UL, ulong.MaxValue], 1)[0],
            FieldType.UInt32 => random.GetItems([0U, 128U, uint.MaxValue], 1)[0],
            _ => throw new NotSupportedException(field.FullName),
        };
    }
}
