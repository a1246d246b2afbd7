namespace KvStore.Storage.Engine.Index.Paging;

/// <summary>
/// The pages of an index that is being rebuilt at startup could not be written. The reason has already been logged.
/// </summary>
internal sealed class PagesNotWrittenException(string path) : IOException($"{path} cannot be written");
