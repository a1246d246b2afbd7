using System.Diagnostics;

namespace KvStore.Bench.Suite;

/// <summary>The server processes of a running cluster of KvStore or another database.</summary>
internal interface IServers
{
    IEnumerable<Process> Nodes();
}
