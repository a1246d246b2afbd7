using Google.Protobuf;
using KvStore.Node;
using KvStore.StateMachine.Commands;

namespace KvStore.Server.Requests;

/// <summary>
/// The limits of a single request (docs/reference/limits.md), and the settings for sessions and leases that are created
/// through this node. Each error names the field and the limit.
/// </summary>
/// <param name="LeaseBytesMax">
/// The size limit for a group's leases and their keys. A group adopts it with the next grant.
/// </param>
internal sealed record RequestLimits(CommandLimits Commands, TimeSpan SessionTimeToLive, long LeaseBytesMax)
{
    public void CheckKey(ByteString key)
    {
        if (key.IsEmpty) throw Invalid("key: must not be empty");
        if (key.Length > CommandLimits.KeyBytesMax)
            throw Invalid($"key: {key.Length} bytes; the limit is {CommandLimits.KeyBytesMax}");
    }

    public void CheckValue(int length, string field)
    {
        if (length > Commands.ValueBytesMax)
            throw Invalid($"{field}: {length} bytes; the limit is {Commands.ValueBytesMax}");
    }

    private static Exception Invalid(string message) =>
        Errors.ToRpc(new NodeError(NodeErrorCode.InvalidArgument, message));
}
