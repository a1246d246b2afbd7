using System.Text.Json;
using Google.Protobuf;
using Grpc.Core;
using KvStore.Protocol.V1.Locking;
using KvStore.Server.Http.Json;
using LockClient = KvStore.Protocol.V1.Locking.Lock.LockClient;

namespace KvStore.Server.Http.Endpoints;

/// <summary>Serves locks and elections. An election is the lock of the same name.</summary>
internal static class LockEndpoints
{
    /// <summary>The longest wait for a lock or a job. Proxies often close connections that are idle longer.</summary>
    public const uint WaitMillisecondsMax = 50_000;

    private static readonly TimeSpan HeartbeatInterval = TimeSpan.FromSeconds(5);

    public static Task AcquireAsync(HttpCall call) =>
        ClaimAsync(call, request => new LockClient(call.Connect()).AcquireAsync(request));

    public static Task CampaignAsync(HttpCall call) =>
        ClaimAsync(call, request => new Election.ElectionClient(call.Connect()).CampaignAsync(request));

    public static Task ReleaseAsync(HttpCall call) =>
        ReleaseAsync(call, request => new LockClient(call.Connect()).ReleaseAsync(request));

    public static Task ResignAsync(HttpCall call) =>
        ReleaseAsync(call, request => new Election.ElectionClient(call.Connect()).ResignAsync(request));

    private static async Task ClaimAsync(HttpCall call,
        Func<AcquireLockRequest, AsyncUnaryCall<AcquireLockResponse>> send)
    {
        var request = await call.ReadJsonAsync(json => new AcquireLockRequest
        {
            Name = call.Target.Name, Lease = json.Lease("lease") ?? throw json.Missing("lease"),
            Value = json.Bytes("value") ?? ByteString.Empty,
            WaitMs = (uint)(json.Number("waitMs", WaitMillisecondsMax) ?? 0),
            WaitEnd = json.Flag("stayQueued") == true ? WaitEnd.KeepPlace : WaitEnd.Withdraw,
        }).ConfigureAwait(false);
        var response = await send(request).ConfigureAwait(false);
        await call.SendJsonAsync(json =>
        {
            json.WriteBoolean("acquired", response.Acquired);
            if (response.Acquired) json.WriteInteger("token", response.Token);
        }).ConfigureAwait(false);
    }

    private static async Task ReleaseAsync(HttpCall call,
        Func<ReleaseLockRequest, AsyncUnaryCall<ReleaseLockResponse>> send)
    {
        var request = await call.ReadJsonAsync(
            json => new ReleaseLockRequest { Name = call.Target.Name, Token = TokenOf(json) }).ConfigureAwait(false);
        var response = await send(request).ConfigureAwait(false);
        await call.SendJsonAsync(json => json.WriteBoolean("released", response.Released)).ConfigureAwait(false);
    }

    public static async Task DescribeAsync(HttpCall call)
    {
        var state = await call.CallAsync<DescribeLockRequest, DescribeLockResponse>(
            new() { Name = call.Target.Name, WaitingLimit = 1 }).ConfigureAwait(false);
        await call.SendJsonAsync(json =>
        {
            if (state.Holder is { } holder) WriteHolder(json, "holder", state.Token, holder.Lease, holder.Value);
            json.WriteNumber("waiting", state.WaitingCount);
        }).ConfigureAwait(false);
    }

    public static async Task ProclaimAsync(HttpCall call)
    {
        var request = await call.ReadJsonAsync(json => new ProclaimRequest
        {
            Name = call.Target.Name, Token = TokenOf(json), Value = json.Bytes("value") ?? throw json.Missing("value"),
            Number = json.Number("number") ?? 0,
        }).ConfigureAwait(false);
        await call.CallAsync<ProclaimRequest, ProclaimResponse>(request).ConfigureAwait(false);
        call.SendNoContent();
    }

    public static async Task GetLeaderAsync(HttpCall call)
    {
        var leader = await call.CallAsync<LeaderRequest, LeaderResponse>(new() { Name = call.Target.Name })
            .ConfigureAwait(false);
        await call.SendJsonAsync(json => WriteLeader(json, leader)).ConfigureAwait(false);
    }

    public static async Task WatchLeaderAsync(HttpCall call)
    {
        using var stream = new Election.ElectionClient(call.Connect())
            .Observe(new LeaderRequest { Name = call.Target.Name }, cancellationToken: call.Ended);
        while (true)
        {
            var next = stream.ResponseStream.MoveNext(call.Ended);
            while (call.Http.Response.HasStarted && !next.IsCompleted)
            {
                await ((Task)next).WaitAsync(HeartbeatInterval, Ambient.Time)
                    .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
                if (!next.IsCompleted)
                    await EventStream.SendAsync(call, "progress", null, _ => { }).ConfigureAwait(false);
            }
            if (!await next.ConfigureAwait(false)) return;
            await EventStream.SendAsync(call, "leader", null, json => WriteLeader(json, stream.ResponseStream.Current))
                .ConfigureAwait(false);
        }
    }

    private static ulong TokenOf(JsonInput json) => json.Number("token", min: 1) ?? throw json.Missing("token");

    private static void WriteLeader(Utf8JsonWriter json, LeaderResponse leader)
    {
        if (leader.Token != 0) WriteHolder(json, "leader", leader.Token, leader.Lease, leader.Value);
    }

    private static void WriteHolder(Utf8JsonWriter json, string name, ulong token, ulong lease, ByteString value) =>
        json.WriteObject(name, () =>
        {
            json.WriteInteger("token", token);
            json.WriteLease(lease);
            json.WriteBytes("value", value.Span);
        });
}
