using KvStore.Client;

namespace KvStore.Orleans.Internal.Reminders;

/// <summary>The stored form of a reminder. The property names are part of the format.</summary>
internal sealed record ReminderRow(byte[] GrainType, byte[] GrainKey, string Name, DateTime StartAt, TimeSpan Period)
{
    public static KvBytes Write(ReminderEntry reminder) => StoredJson.Write(new ReminderRow(
        reminder.GrainId.Type.AsSpan().ToArray(), reminder.GrainId.Key.AsSpan().ToArray(), reminder.ReminderName,
        reminder.StartAt, reminder.Period));

    public static ReminderEntry Read(KvEntry entry)
    {
        var row = StoredJson.Read<ReminderRow>(entry);
        return new ReminderEntry
        {
            GrainId = new GrainId(new GrainType(row.GrainType), new IdSpan(row.GrainKey)),
            ReminderName = row.Name,
            StartAt = row.StartAt,
            Period = row.Period,
            ETag = ETag.Of(entry.ModRevision),
        };
    }
}
