using Google.Protobuf;
using Google.Protobuf.Collections;
using KvStore.Protocol.V1;
using KvStore.Server.Access;
using KvStore.Shared.Text;

namespace KvStore.Server.Guards;

/// <summary>Removes the keys that a caller may not read from the responses that describe the cluster.</summary>
internal readonly struct ResponseRedaction(AccessGate gate, Caller caller)
{
    private KeyView View => gate.ViewOf(caller);

    /// <summary>Changes the response in place.</summary>
    public void Apply(object response)
    {
        switch (response)
        {
            case ClusterMap map:
                Redact(map.Ranges);
                foreach (var keyspace in map.Keyspaces) Redact(keyspace);
                break;
            case ListRangesResponse list:
                foreach (var status in list.Ranges) Redact(status);
                Redact(list.Ranges.Select(status => status.Range));
                break;
            case HandOffResponse handOff:
                Redact(handOff.Ranges);
                Redact(handOff.HandOff);
                break;
            case GetBalanceResponse balance:
                balance.Summary = WithoutKeys(balance.Summary);
                foreach (var status in balance.HandOffs.Concat(balance.Recent)) Redact(status);
                break;
            case SnapshotResponse snapshot: Redact(snapshot.Ranges.Select(taken => taken.Range)); break;
            case ListHeldRangesResponse held: Redact(held.Ranges); break;
            case KeyspaceDescriptor keyspace: Redact(keyspace); break;
            case DescribeKeyspaceResponse { Keyspace: { } keyspace }: Redact(keyspace); break;
            case ListKeyspacesResponse list:
                foreach (var status in list.Keyspaces) Redact(status.Keyspace);
                break;
            case StatusResponse status:
                foreach (var replica in status.Replicas) Redact(replica);
                break;
            case VerifyResponse verification:
                foreach (var found in verification.Corruptions) found.Problem = WithoutKeys(found.Problem);
                break;
        }
    }

    private static void Keep<T>(RepeatedField<T> items, Func<T, bool> isVisible)
    {
        var visible = items.Where(isVisible).ToList();
        items.Clear();
        items.AddRange(visible);
    }

    private void Redact(IEnumerable<RangeDescriptor> ranges)
    {
        var view = View;
        if (view.ReadsEverything) return;

        foreach (var range in ranges) Keep(range.SpreadPrefixes, prefix => view.ReadsSomeOf(range.Keyspace, prefix));
        HiddenBounds.Replace(ranges, view);
    }

    private void Redact(KeyspaceDescriptor keyspace)
    {
        var view = View;
        Keep(keyspace.SpreadPrefixes, prefix => view.ReadsSomeOf(keyspace.Name, prefix));
        Keep(keyspace.Indexes, index => index.Fields is [{ Type: IndexFieldType.Tenant }, ..]
            ? view.ReadsSomeOf(keyspace.Name, index.Index.Prefix)
            : view.ReadsPrefix(keyspace.Name, index.Index.Prefix));
    }

    private void Redact(RangeStatus status)
    {
        Redact(status.HandOff);
        foreach (var advice in status.Advice)
        {
            if (View.ReadsPrefix(status.Range.Keyspace, advice.Prefix)) continue;
            advice.Prefix = ByteString.Empty;
            advice.Command = "";
        }
    }

    /// <summary>The status does not name its keyspace, so only a reader of all keyspaces sees its keys.</summary>
    private void Redact(HandOffStatus? handOff)
    {
        if (handOff is null || View.ReadsEverything) return;

        handOff.SplitKey = ByteString.Empty;
        handOff.Reason = Redaction.OfMessage(handOff.Reason);
        handOff.AbortReason = Redaction.OfMessage(handOff.AbortReason);
    }

    private void Redact(ReplicaStatus replica)
    {
        replica.StoppedReason = WithoutKeys(replica.StoppedReason);
        replica.Corruption = WithoutKeys(replica.Corruption);
        for (var i = 0; i < replica.TornTransactions.Count; i++)
            replica.TornTransactions[i] = WithoutKeys(replica.TornTransactions[i]);
    }

    private string WithoutKeys(string message) => View.ReadsEverything ? message : Redaction.OfMessage(message);
}
