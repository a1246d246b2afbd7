namespace KvStore.Planting;

/// <summary>Text that replaces the source from Start to End. If they are equal, the text is inserted.</summary>
public readonly record struct SourceChange(string Owner, int Start, int End, string Text);
