using Google.Protobuf;
using Grpc.Core;
using KvStore.Etcd.V3;

namespace KvStore.Grpc.Tests.Etcd;

/// <summary>The response or the error with which a server answered. Two outcomes are equal if all fields are.</summary>
internal sealed record Outcome(IMessage? Response, StatusCode Code = StatusCode.OK, string Error = "")
{
    /// <summary>The revision in the response's header, or 0.</summary>
    public long Revision => HeaderOf(Response)?.Revision ?? 0;

    public static Outcome Failure(Status status) => new(null, status.StatusCode, status.Detail);

    /// <summary>
    /// Creates a comparable outcome from a response. It clears the fields that identify the server or depend on time,
    /// and sorts the lists that have no defined order.
    /// </summary>
    public static Outcome Of(IMessage response)
    {
        Normalize(response);
        return new Outcome(response);
    }

    public override string ToString() => Response?.ToString() ?? $"{Code}: {Error}";

    private static ResponseHeader? HeaderOf(IMessage? response) =>
        (ResponseHeader?)response?.Descriptor.FindFieldByName("header").Accessor.GetValue(response);

    private static void Normalize(IMessage response)
    {
        if (HeaderOf(response) is { } header) (header.ClusterId, header.MemberId, header.RaftTerm) = (0, 0, 0);
        switch (response)
        {
            case TxnResponse transaction:
                foreach (var result in transaction.Responses)
                    Normalize(result.ResponseRange ?? result.ResponsePut ?? result.ResponseDeleteRange
                        ?? (IMessage)result.ResponseTxn);
                break;
            case LeaseTimeToLiveResponse lease:
                if (lease.TTL > 0 && lease.TTL <= lease.GrantedTTL) lease.TTL = lease.GrantedTTL;
                Sort(lease.Keys, key => Convert.ToHexString(key.Span));
                break;
            case LeaseLeasesResponse list:
                Sort(list.Leases, each => $"{each.ID:x16}");
                break;
        }
    }

    private static void Sort<T>(IList<T> items, Func<T, string> key)
    {
        var sorted = items.OrderBy(key, StringComparer.Ordinal).ToList();
        for (var i = 0; i < sorted.Count; i++) items[i] = sorted[i];
    }
}
