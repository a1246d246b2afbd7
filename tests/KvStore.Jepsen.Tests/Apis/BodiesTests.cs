using System.Text.Json;
using System.Text.Json.Nodes;
using Google.Protobuf.WellKnownTypes;
using KvStore.Jepsen.Apis.Bodies;

namespace KvStore.Jepsen.Tests.Apis;

/// <summary>
/// Checks that the generated request bodies are well formed. A node would refuse a malformed body at its first bytes,
/// so sending one would test nothing.
/// </summary>
public sealed class BodiesTests
{
    private const int Size = 4096;

    [Theory]
    [InlineData("")]
    [InlineData("then")]
    public void A_JSON_body_fills_its_size_and_is_valid_unless_it_is_endless(string member) =>
        Assert.All(JsonBodies.ShapesOf(member), shape =>
        {
            var body = shape.Build(Size);
            Assert.InRange(body.Length, Size - 128, Size);
            var error = Record.Exception(() => JsonNode.Parse(body));
            Assert.Equal(shape.Name == "endless nesting", error is JsonException);
        });

    [Fact]
    public void A_protobuf_body_fills_its_size_and_is_valid() =>
        Assert.All(ProtobufBodies.ShapesOf(ListValue.Descriptor.FindFieldByName("values")), shape =>
            Assert.InRange(ListValue.Parser.ParseFrom(shape.Build(Size)).CalculateSize(), Size - 512, Size));

    [Fact]
    public void Every_content_type_of_every_operation_with_a_body_is_found()
    {
        var description = JsonNode.Parse("""
            {"paths": {"/v1/{keyspace}/new/{name}": {"parameters": [], "get": {}, "post": {"requestBody": {"content": {
               "application/json": {"schema": {"$ref": "#/components/schemas/New"}}, "text/plain": {}}}}}},
             "components": {"schemas": {"New": {"properties": {"name": {}, "list": {"items": {}}}}}}}
            """)!;
        Assert.Equal(["POST /v1/default/new/1 application/json list,name", "POST /v1/default/new/1 text/plain "],
            OpenApiBody.AllOf(description)
                .Select(body => $"{body.Method} {body.Path} {body.ContentType} {string.Join(',', body.Members)}"));
    }
}
