using KvStore.Client;
using KvStore.Client.Transactions;
using Orleans.Serialization.Serializers;
using Orleans.Storage;

namespace KvStore.Orleans.Internal.Storage;

/// <summary>Stores each state in the key <c>state/TYPE/KEY/NAME</c>. Every write compares the ETag.</summary>
internal sealed class GrainStorage(ServiceKeys service, IGrainStorageSerializer serializer,
    IActivatorProvider activators) : IGrainStorage
{
    public Task ReadStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState) =>
        ReadStateAsync(stateName, grainId, grainState, CancellationToken.None);

    public async Task ReadStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState,
        CancellationToken cancellationToken)
    {
        var key = KeyOf(stateName, grainId);
        if (await GrainFailures.TranslateAsync(key, () => service.Keys.GetAsync(key, null, cancellationToken))
            is not { } entry)
        {
            Reset(grainState);
            return;
        }
        grainState.State = serializer.Deserialize<T>(new BinaryData(entry.Value.Memory));
        grainState.ETag = ETag.Of(entry.ModRevision);
        grainState.RecordExists = true;
    }

    public Task WriteStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState) =>
        WriteStateAsync(stateName, grainId, grainState, CancellationToken.None);

    public async Task WriteStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState,
        CancellationToken cancellationToken)
    {
        var key = KeyOf(stateName, grainId);
        KvBytes value = serializer.Serialize(grainState.State).ToMemory();
        var revision = await CommitAsync(key, grainState.ETag, () => KvOperation.Put(key, value), cancellationToken);
        grainState.ETag = ETag.Of(revision);
        grainState.RecordExists = true;
    }

    public Task ClearStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState) =>
        ClearStateAsync(stateName, grainId, grainState, CancellationToken.None);

    public async Task ClearStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState,
        CancellationToken cancellationToken)
    {
        var key = KeyOf(stateName, grainId);
        await CommitAsync(key, grainState.ETag, () => KvOperation.Delete(key), cancellationToken);
        Reset(grainState);
    }

    /// <returns>The revision of the write.</returns>
    /// <exception cref="InconsistentStateException">The ETag does not match.</exception>
    private async Task<ulong> CommitAsync(string key, string? etag, Func<KvOperation> write,
        CancellationToken cancellationToken)
    {
        var result = await GrainFailures.TranslateAsync(key, () => service.Keys.Transaction()
            .When(ETag.Matches(key, etag))
            .Then(write())
            .Else(KvOperation.Get(KvRange.Single(key), content: KvScanContent.KeysOnly))
            .CommitAsync(null, cancellationToken));
        if (result.Succeeded) return result.Revision;
        var stored = result.Get(0).Entry is { } entry ? ETag.Of(entry.ModRevision) : "";
        throw new InconsistentStateException(
            $"The grain state '{key}' has changed since this activation read it. Read the state again.", stored,
            etag ?? "");
    }

    private void Reset<T>(IGrainState<T> grainState)
    {
        grainState.State = activators.GetActivator<T>().Create();
        grainState.ETag = null;
        grainState.RecordExists = false;
    }

    private string KeyOf(string stateName, GrainId grainId) =>
        $"{service.Prefix}state/{ServiceKeys.Segments(grainId)}/{ServiceKeys.Segment(stateName)}";
}
