using System.Buffers.Text;
using Google.Protobuf;
using KvStore.Protocol.V1;
using KvStore.Server.Http.Json;

namespace KvStore.Server.Http.Endpoints;

/// <summary>
/// Everything that any node needs to finish an attempt at a job. It needs no signature, because the writes that it
/// leads to are authorized and fenced like any others.
/// </summary>
internal sealed record JobReceipt(string Id, ByteString Key, long Attempt, Fence Fence, ulong Lease)
{
    /// <summary>Reads the member "receipt" of a request.</summary>
    public static JobReceipt Read(JsonInput request)
    {
        var text = request.Text("receipt") ?? throw request.Missing("receipt");
        if (!Base64Url.IsValid(text)) throw Corrupt();
        try
        {
            return JsonInput.Parse(Base64Url.DecodeFromChars(text), request.Memory, json => new JobReceipt(
                json.Text("id") ?? throw Corrupt(), json.Bytes("key") ?? throw Corrupt(),
                json.Integer("attempt") ?? throw Corrupt(),
                new Fence { Lock = json.Text("lock") ?? "", Token = json.Number("token") ?? throw Corrupt() },
                json.Lease("lease") ?? throw Corrupt()));
        }
        catch (ProblemException)
        {
            throw Corrupt();
        }

        ProblemException Corrupt() => request.Invalid("receipt: expected the unchanged receipt of a job");
    }

    public string ToText() => Base64Url.EncodeToString(JsonOutput.Serialize(json =>
    {
        json.WriteString("id", Id);
        json.WriteBytes("key", Key.Span);
        json.WriteNumber("attempt", Attempt);
        json.WriteString("lock", Fence.Lock);
        json.WriteNumber("token", Fence.Token);
        json.WriteLease(Lease);
    }).Span);
}
