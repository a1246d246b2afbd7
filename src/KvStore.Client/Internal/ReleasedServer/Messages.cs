using System.Diagnostics.CodeAnalysis;
using Google.Protobuf;

namespace KvStore.Client.Internal.ReleasedServer;

/// <summary>Converts between the message types of this release and those of release 0.5.0.</summary>
internal static class Messages
{
    public const string KeptByServer = "Only the server of 0.5.0 reaches this code, and it uses all of its messages.";

    /// <summary>Returns a message of another release's type that has the same encoding.</summary>
    [UnconditionalSuppressMessage("Trimming", "IL2091", Justification = KeptByServer)]
    public static T Copy<T>(object message) where T : class
    {
        var copy = Activator.CreateInstance<T>();
        ((IMessage)copy).MergeFrom(((IMessage)message).ToByteArray());
        return copy;
    }
}
