/// <summary>A clock that shows a fixed time, so that no check depends on the date.</summary>
sealed class FixedClock(DateTimeOffset now) : TimeProvider
{
    public override DateTimeOffset GetUtcNow() => now;
}
