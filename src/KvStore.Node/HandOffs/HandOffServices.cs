using KvStore.Node.Admission;
using KvStore.Node.Calls;
using KvStore.Node.Replicas;
using KvStore.Node.Routing;
using Microsoft.Extensions.Logging;

namespace KvStore.Node.HandOffs;

/// <summary>The node services that the drivers of hand-offs share.</summary>
internal sealed record HandOffServices(NodeOptions Options, Func<NodeView> View, HandOffWorker Worker,
    GroupCalls Calls, BackgroundAdmission Admission, HandOffWaits Waits, HandOffCounts Counts, ILogger Logger);
