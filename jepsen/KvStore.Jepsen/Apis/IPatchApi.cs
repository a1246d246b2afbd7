namespace KvStore.Jepsen.Apis;

/// <summary>An API that can patch JSON documents.</summary>
internal interface IPatchApi : IApi
{
    /// <summary>Applies a JSON Merge Patch.</summary>
    Task MergeAsync(string key, string patch);

    /// <summary>Applies a JSON Patch.</summary>
    Task PatchAsync(string key, string patch);
}
