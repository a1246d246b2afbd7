namespace KvStore.Client.Recipes;

/// <summary>An event of a <see cref="KvEventStream"/>.</summary>
/// <param name="Version">The event's position. The first event has version 1, and there are no gaps.</param>
/// <param name="Data">The data that was appended.</param>
public readonly record struct KvStreamEvent(long Version, KvBytes Data);
