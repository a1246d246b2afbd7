using System.Buffers.Binary;
using System.Net;
using System.Text;
using System.Text.Json.Nodes;
using Google.Protobuf;
using Grpc.Core;
using KvStore.Client;
using KvStore.Client.Internal;
using KvStore.Metamorphic.WholeStack.World;
using KvStore.Protocol.V1;
using KvStore.Server.Http.Batching;
using KvStore.Simulation.World;

namespace KvStore.Metamorphic.WholeStack.Overloads;

/// <summary>
/// Callers that put new keys without a pause, and wait only as long as a refusal asks them to. Every put must succeed,
/// or be refused without effect.
/// </summary>
internal sealed class GreedyLoad(StackWorld world, GreedyApi api, VirtualNode node, int valueBytes)
{
    public const string Prefix = "load/greedy/";

    private const int BatchSize = 64, SdkClients = 80;
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(10);

    private readonly string _value = new('v', valueBytes);
    private readonly string _address = world.Primary.AddressOf(node.Id);
    private int _keys;

    public HashSet<string> Acknowledged { get; } = [];

    /// <summary>Keeps this many puts in flight until the time has come.</summary>
    public async Task RunAsync(int puts, TimeSpan until)
    {
        using var channel = new NetworkChannel(world, world.Application, $"http://{_address}");
        var clients = Enumerable.Range(0, api == GreedyApi.Sdk ? SdkClients : 0)
            .Select(_ => world.Connect(world.Primary)).ToList();

        var callers = api == GreedyApi.Grpc ? puts : puts / BatchSize;
        await Task.WhenAll(Enumerable.Range(0, callers).Select(async caller =>
        {
            while (world.Now < until)
            {
                var pause = await (api switch
                {
                    GreedyApi.Grpc => PutAsync(channel),
                    GreedyApi.HttpBatch => PostBatchAsync(),
                    _ => PutManyAsync(clients[caller % SdkClients]),
                });
                await world.PassAsync(Math.Clamp((until - world.Now).TotalSeconds, 0, pause.TotalSeconds));
            }
        }));

        foreach (var client in clients) await client.DisposeAsync();
    }

    private static TimeSpan RequireRefusal(bool isRefusal, TimeSpan retryAfter, string text) =>
        isRefusal && retryAfter > TimeSpan.Zero ? retryAfter
            : throw new ViolationException($"a greedy put has failed with more than a refusal: {text}");

    private static void WriteItem(MemoryStream batch, string head, string body)
    {
        Span<byte> lengths = stackalloc byte[2 * sizeof(int)];
        BinaryPrimitives.WriteInt32BigEndian(lengths, head.Length);
        BinaryPrimitives.WriteInt32BigEndian(lengths[sizeof(int)..], body.Length);
        batch.Write(lengths);
        batch.Write(Encoding.ASCII.GetBytes(head + body));
    }

    /// <summary>Returns the statuses of the frames of a batch's response.</summary>
    private static IEnumerable<int> StatusesOf(byte[] frames)
    {
        for (var at = 0; at < frames.Length; at += 16 + Read(at + 8) + Read(at + 12)) yield return Read(at + 4);

        int Read(int offset) => BinaryPrimitives.ReadInt32BigEndian(frames.AsSpan(offset));
    }

    private List<string> NewKeys(int count) => [.. Enumerable.Range(0, count).Select(_ => $"{Prefix}{_keys++}")];

    private async Task<TimeSpan> PutAsync(NetworkChannel channel)
    {
        var key = NewKeys(1)[0];
        var put = new PutRequest { Key = ByteString.CopyFromUtf8(key), Value = ByteString.CopyFromUtf8(_value) };
        try
        {
            await new Kv.KvClient(channel)
                .PutAsync(put, deadline: (world.Application.GetUtcNow() + Timeout).UtcDateTime);
            Acknowledged.Add(key);
            return TimeSpan.Zero;
        }
        catch (RpcException e)
        {
            var failure = FailureReader.Read(e, _address);
            return RequireRefusal(failure is { Code: ErrorCode.ResourceExhausted, OutcomeUnknown: false },
                failure.RetryAfter, failure.Message);
        }
    }

    private async Task<TimeSpan> PostBatchAsync()
    {
        var keys = NewKeys(BatchSize);
        using var body = new MemoryStream();
        foreach (var key in keys) WriteItem(body, $"PUT /v1/keyspaces/default/keys/{key}\n", _value);
        using var request = new HttpRequestMessage(HttpMethod.Post, $"http://{_address}/v1/keyspaces/default/batch")
        {
            Content = new ByteArrayContent(body.ToArray()) { Headers = { ContentType = new(BatchFormat.MediaType) } },
        };

        using var response = await world.Primary.ServerOf(node)!.Value.Server.Http.SendAsync(request, default);
        var content = await response.Content.ReadAsByteArrayAsync();
        if (response.StatusCode != HttpStatusCode.OK)
        {
            var problem = JsonNode.Parse(content)!;
            return RequireRefusal(
                response.StatusCode == HttpStatusCode.TooManyRequests && !(bool)problem["outcomeUnknown"]!,
                TimeSpan.FromMilliseconds((double?)problem["retryAfterMs"] ?? 0), problem.ToJsonString());
        }

        if (StatusesOf(content).Count(status => status == (int)HttpStatusCode.NoContent) != BatchSize)
            throw new ViolationException("an item of an admitted batch has failed");
        Acknowledged.UnionWith(keys);
        return TimeSpan.Zero;
    }

    private async Task<TimeSpan> PutManyAsync(KvClient client)
    {
        await Task.WhenAll(NewKeys(BatchSize).Select(async key =>
        {
            try
            {
                await client.PutAsync(key, _value);
                Acknowledged.Add(key);
            }
            catch (KvException e) when (e is { IsTransient: true, OutcomeUnknown: false })
            {
                world.Log(() => $"the put of {key} has failed without effect: {e.Message}");
            }
        }));
        return TimeSpan.Zero;
    }
}

internal enum GreedyApi { HttpBatch, Grpc, Sdk }
