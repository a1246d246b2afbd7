using System.Text.Json;

namespace KvStore.SdkPeer;

internal sealed record Request(long Id, string Client, string Command, JsonElement[] Args,
    Dictionary<string, JsonElement> Options);
