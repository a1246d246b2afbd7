using System.Globalization;
using KvStore.Node;
using KvStore.Protocol;

namespace KvStore.Server.Requests;

/// <summary>Reads the fence with which a standby's follower makes the changes that others may not make.</summary>
internal static class FollowerFence
{
    /// <summary>Returns the fence of a call, or 0 if it has none.</summary>
    /// <exception cref="NodeException">The header is malformed.</exception>
    public static ulong Of(RequestContext context)
    {
        if (context.Request.CallHeader(CallHeaders.FollowerFence) is not { } text) return 0;
        return ulong.TryParse(text, CultureInfo.InvariantCulture, out var fence) ? fence
            : throw new NodeException(new NodeError(NodeErrorCode.InvalidArgument,
                $"{CallHeaders.FollowerFence}: expected a decimal number below 2^64"));
    }
}
