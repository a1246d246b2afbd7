extern alias released;
using KvStore.Client.Internal.ReleasedServer;
using Released = released::KvStore.Protocol.V1;

// The server of release 0.5.0 binds to these members with its own message types in their signatures.
#pragma warning disable IDE0161 // Their types are in several namespaces.

namespace KvStore.Client
{
    public readonly partial record struct KvEntry
    {
        internal static KvEntry From(Released.KeyValue kv) => From(Messages.Copy<Protocol.V1.KeyValue>(kv));
    }
}

namespace KvStore.Client.Transactions
{
    public sealed partial class KvCompare
    {
        internal Released.Compare Message => Messages.Copy<Released.Compare>(Condition);
    }
}

namespace KvStore.Client.Internal
{
    internal readonly partial record struct ScanPage
    {
        // It is not public, so that the record's ToString omits it.
        internal Released.ScanResponse Response => Messages.Copy<Released.ScanResponse>(Answer);
    }
}
