using System.Buffers;
using KvStore.Server.Access;
using KvStore.Server.Memory;
using Microsoft.AspNetCore.Http;

namespace KvStore.Server.Http;

/// <summary>Reads the bodies of HTTP requests.</summary>
internal static class RequestBody
{
    /// <summary>Reads the whole body. A large body is counted against the memory budget.</summary>
    public static async ValueTask<ReadOnlyMemory<byte>> ReadAsync(HttpContext http, int bytesMax)
    {
        const int smallBytes = EarlyAuthenticator.OpenRequestBytesMax;
        var (reader, length) = (http.Request.BodyReader, http.Request.ContentLength);
        var body = new ArrayBufferWriter<byte>((int)Math.Clamp(length ?? 1, 1, smallBytes));
        Reservation? memory = null;
        for (var isComplete = false; ;)
        {
            if (Math.Max(length ?? 0, body.WrittenCount) > bytesMax)
                throw ProblemException.Invalid($"the request body exceeds the limit of {bytesMax} bytes",
                    StatusCodes.Status413PayloadTooLarge);
            if (isComplete) break;
            if (memory is null && (length ?? body.WrittenCount) > smallBytes)
            {
                memory = CallMemory.Of(http).NewRequest();
                await memory.HoldAsync(length ?? bytesMax, http.RequestAborted).ConfigureAwait(false);
                memory.Transfer(length ?? bytesMax);
            }
            var read = await reader.ReadAsync().ConfigureAwait(false);
            foreach (var segment in read.Buffer)
                if (!segment.IsEmpty) body.Write(segment.Span);
            reader.AdvanceTo(read.Buffer.End);
            isComplete = read.IsCompleted;
        }
        memory?.Keep(body.WrittenCount);
        return body.WrittenMemory;
    }
}
