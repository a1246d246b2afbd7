using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Ranges;
using KvStore.StateMachine.Refusals;

namespace KvStore.StateMachine.Leases;

/// <summary>Checks and updates the attachment of keys to leases when keys are written.</summary>
internal sealed class LeaseAttachments(LeaseTable leases)
{
    public const ulong None = 0;

    /// <summary>Whether a key may be attached to the lease, ignoring the size limit of the lease table.</summary>
    private bool MayAttach(HostedRange range, ulong lease) =>
        leases.IsUsableIn(new LeaseId(lease), range.Descriptor.Keyspace);

    /// <summary>
    /// Returns the transient refusal of a put with a closing lease, or null. The put must not report that the lease has
    /// ended, because another group may still accept it.
    /// </summary>
    public Refusal? RefusalIfClosing(ulong lease) =>
        lease != None && leases.IsClosing(new LeaseId(lease)) ? new Refusal(RefusalCode.LeaseClosing, lease) : null;

    /// <summary>
    /// Returns <see cref="CommandStatus.Ok"/> if the key may be written with the lease, and otherwise the error.
    /// </summary>
    /// <param name="alsoAttached">The size of the other keys that will be attached together with this key.</param>
    public CommandStatus Check(HostedRange range, ReadOnlySpan<byte> key, ulong lease, long alsoAttached = 0)
    {
        if (lease == None) return CommandStatus.Ok;
        if (!MayAttach(range, lease)) return CommandStatus.LeaseNotFound;
        var hasRoom = leases.HasRoom(alsoAttached + BytesOf(key))
            || (range.Store.TryGetNewest(key, out var state) && state.Lease == lease);
        return hasRoom ? CommandStatus.Ok : CommandStatus.ResourceExhausted;
    }

    /// <summary>
    /// Returns the deadline of a lease that ends with its last key. Returns 0 for any other lease, or if there is no
    /// lease.
    /// </summary>
    public ulong DeadlineToRecord(ulong lease) =>
        lease != None && leases.Find(new LeaseId(lease)) is { EndsWithKeys: true, Source: 0 } found
            ? found.Deadline : 0;

    /// <summary>Returns the bytes that an attached key counts towards the size limit of the lease table.</summary>
    public static long BytesOf(ReadOnlySpan<byte> key) => LeaseLimits.KeyBytes + key.Length;

    /// <summary>
    /// Moves a written or deleted key from its previous lease to its new lease. Either may be <see cref="None"/>.
    /// Called only if the lease changes.
    /// </summary>
    public void Move(HostedRange range, ReadOnlySpan<byte> key, ulong before, ulong after)
    {
        var attached = new AttachedKey(range.Descriptor.Keyspace, key.ToArray());
        if (before != None) leases.Detach(new LeaseId(before), attached);
        if (after != None) leases.Attach(new LeaseId(after), attached);
    }
}
