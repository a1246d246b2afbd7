using System.Diagnostics;

namespace KvStore.Bench.Suite;

/// <summary>The server processes of a running KvStore, etcd or PostgreSQL cluster.</summary>
internal interface IServers
{
    IEnumerable<Process> Nodes();
}
