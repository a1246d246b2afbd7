using System.Text;
using System.Text.Json.Nodes;
using Grpc.Core;
using KvStore.Client;
using KvStore.Client.Internal;
using KvStore.Node;
using KvStore.Node.Calls;
using KvStore.Server.Etcd;
using KvStore.Server.EtcdGateway;
using KvStore.Server.Forwarding;
using KvStore.Server.Grpc;
using KvStore.Server.Http;
using KvStore.Server.Requests;
using KvStore.Server.Session;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Refusals;
using Microsoft.AspNetCore.Http;

namespace KvStore.Server.Tests.Pipeline;

/// <summary>Stores each refusal, and renders it and each other error through every API, at every size.</summary>
public sealed class EveryRefusalTests
{
    private const uint LastVersionWithTexts = 4, FirstVersionWithCodes = 5;

    /// <summary>The buffer of nginx, less the space for a response's other headers.</summary>
    private const int MetadataBytesMax = 4096 - 400;

    private const int BodyBytesMax = 64 << 10;

    [Fact]
    public void Every_code_has_a_number_of_its_own_and_a_generator()
    {
        var generated = RefusalGenerators.Signatures.Values.SelectMany(codes => codes).Select(code => $"{code}");
        Assert.Empty(Enum.GetNames<RefusalCode>().Except(generated));
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task Every_refusal_is_decoded_as_it_was_stored_and_fits_every_API()
    {
        foreach (var refusal in
            from pair in RefusalGenerators.Signatures
            from code in pair.Value
            from generated in RefusalGenerators.Of(code, pair.Key)
            select generated)
        {
            var stored = RefusalEncoding.Encode(refusal, FirstVersionWithCodes);
            Assert.Equal(stored, RefusalEncoding.Encode(RefusalEncoding.Decode(stored), FirstVersionWithCodes));
            var error = ErrorOf(stored);
            Assert.Equal(ErrorText.Shorten(refusal.Message), error.Message);
            Assert.Equal(refusal.Find(RefusalCode.UniqueViolation) is not null, error.IndexValues is not null);
            await RenderAsync(error);
            Assert.Equal(error.Code, ErrorOf(RefusalEncoding.Encode(refusal, LastVersionWithTexts)).Code);
        }
    }

    [Fact]
    public async Task Every_code_and_reason_fits_every_API_with_any_message_and_details()
    {
        var (rows, samples) = (RefusalProofTests.Rows, RefusalGenerators.Samples);
        // Each row meets every size, and neighbouring rows meet different alphabets.
        for (var row = 0; row < rows.Count; row++)
        {
            foreach (var sample in samples.Where((_, index) => (index + row) % 13 == 0))
            {
                var (text, key) = (Encoding.UTF8.GetString(sample), sample[..Math.Min(sample.Length, 4096)]);
                await RenderAsync(rows[row].Error with { Message = $"{text}\ud800 {text}", Keys = new(key, key) });
                await RenderAsync(rows[row].Error with { Index = text, Keyspace = text });
            }
        }
    }

    [Fact]
    public void A_shortened_message_keeps_its_start_and_its_end() => Assert.Matches(
        "^key: '(😀)+\\.\\.\\.(😀)+'; nothing changed$",
        NodeException.Invalid($"key: '{string.Concat(Enumerable.Repeat("😀", 9000))}'; nothing changed").Message);

    private static NodeError ErrorOf(byte[] stored) =>
        CommandResponses.ErrorOf(new(CommandStatus.FailedPrecondition, default) { Response = stored })!;

    private static async Task RenderAsync(NodeError error)
    {
        var native = Errors.ToRpc(error);
        var etcd = EtcdErrors.Translate(error, FakeRequest.ContextOf(FakeRequest.Route));
        foreach (var failure in new[] { native, etcd })
        {
            var sent = ErrorMetadata.Fit(failure, ErrorMetadata.ClientBytesMax);
            var details = sent.Trailers.GetValueBytes(Errors.Trailer)!;
            Assert.InRange(PercentEncodedSize(sent.Status.Detail) + Convert.ToBase64String(details).Length,
                0, MetadataBytesMax);
            Assert.Equal(sent.Status.Detail.Trim(' '), sent.Status.Detail);
            CheckInSdk(error, FailureReader.Read(sent, "node"));
        }

        var forwarded = ErrorMetadata.Fit(native, ErrorMetadata.NodeBytesMax);
        Assert.InRange(Encoding.UTF8.GetByteCount(forwarded.Status.Detail)
            + forwarded.Trailers.GetValueBytes(Errors.Trailer)!.Length, 0, Peer.FrameBytesLimit - 1);
        if (error.Index is { Length: < 64 }) Assert.Equal(error.IndexValues, Errors.Of(forwarded)!.IndexValues);
        Assert.InRange(CallCodec.Reply(1, default, default, error).CalculateSize(), 0, Peer.FrameBytesLimit - 1);

        var inSession = Errors.ToProto(error);
        Assert.InRange(inSession.CalculateSize(), 0, 2 * SessionOutput.PieceBytesMax);
        CheckInSdk(error, Failure.From(inSession));

        var problem = await BodyOfAsync(http =>
        {
            // The name of an index comes from the request line, whose length the web server limits.
            new Problem(error with { Index = null }).Send(HttpExchange.Of(http));
            return http.Response.BodyWriter.FlushAsync().AsTask();
        });
        Assert.Equal(error.OutcomeUnknown, (bool)problem["outcomeUnknown"]!);
        Assert.True(JsonNode.DeepEquals(JsonNode.Parse(error.IndexValues ?? "null"), problem["indexValues"]));
        var gateway = await BodyOfAsync(http => JsonResponses.WriteErrorAsync(http, etcd.Status));
        Assert.Equal(etcd.StatusCode, (StatusCode)(int)gateway["code"]!);
    }

    private static void CheckInSdk(NodeError error, Failure received)
    {
        var reported = received.Reported!;
        Assert.Equal(((int)error.Code, (int)error.Reason), ((int)reported.Code, (int)reported.Reason));
        Assert.Contains(reported.IndexValues, new[] { "", error.IndexValues });
        Assert.Contains(reported.Index, new[] { "", error.Index });
        Assert.True(reported.Key.IsEmpty || reported.Key.Span.SequenceEqual(error.Keys!.Value.Key.Span));
        Assert.NotNull(FailureTranslation.ToException(received, received.Message, KvOutcome.NotApplied));
    }

    private static int PercentEncodedSize(string text) =>
        Encoding.UTF8.GetBytes(text).Sum(each => each is < 0x20 or > 0x7E or (byte)'%' ? 3 : 1);

    private static async Task<JsonNode> BodyOfAsync(Func<HttpContext, Task> write)
    {
        using var body = new MemoryStream();
        await write(new DefaultHttpContext { Response = { Body = body } });
        Assert.InRange(body.Length, 1, BodyBytesMax);
        return JsonNode.Parse(body.ToArray())!;
    }
}
