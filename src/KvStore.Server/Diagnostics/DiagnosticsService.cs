using Grpc.Core;
using KvStore.Protocol.Surveys;
using KvStore.Protocol.V1;
using KvStore.Server.Diagnostics.Slow;
using KvStore.Server.Diagnostics.Top;

namespace KvStore.Server.Diagnostics;

/// <summary>Implements kvstore.v1.Diagnostics. No call may wait for a quorum or for the disk.</summary>
internal sealed class DiagnosticsService(TimeProvider wallClock, NodeInspection inspection, TopReports top,
    SlowReports slow) : Protocol.V1.Diagnostics.DiagnosticsBase
{
    public override Task<ClockResponse> Clock(ClockRequest request, ServerCallContext context) =>
        Task.FromResult(new ClockResponse { UnixTimeUs = UnixMicroseconds.Of(wallClock.GetUtcNow()) });

    public override Task<EventsResponse> Events(EventsRequest request, ServerCallContext context) =>
        Task.FromResult(inspection.ListEvents(request));

    public override Task<InspectResponse> Inspect(InspectRequest request, ServerCallContext context) =>
        Task.FromResult(inspection.Inspect());

    public override Task<TopResponse> Top(TopRequest request, ServerCallContext context) =>
        top.ReadAsync(request, context);

    public override Task<SlowResponse> Slow(SlowRequest request, ServerCallContext context) =>
        Task.FromResult(slow.Read(context));
}
