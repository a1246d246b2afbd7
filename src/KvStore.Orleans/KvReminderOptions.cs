namespace KvStore.Orleans;

/// <summary>Options of the reminder table.</summary>
public sealed class KvReminderOptions : KvOrleansOptions;
