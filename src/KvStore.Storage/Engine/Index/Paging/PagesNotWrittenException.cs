namespace KvStore.Storage.Engine.Index.Paging;

/// <summary>A start could not write the pages of an index that it rebuilds. The file has logged the reason.</summary>
internal sealed class PagesNotWrittenException(string path) : IOException($"{path} cannot be written");
