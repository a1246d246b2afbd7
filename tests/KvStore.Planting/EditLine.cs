namespace KvStore.Planting;

/// <summary>One line of an edit: a context line, a removed line or an added line.</summary>
public readonly record struct EditLine(char Mark, string Text)
{
    public const char Kept = ' ';
    public const char Removed = '-';
    public const char Added = '+';
}
