using KvStore.Raft;

namespace KvStore.Server.Overload;

/// <summary>The room that one admitted request takes until its work has finished. Thread-safe.</summary>
internal sealed class Permit(AdmissionController controller, int units, long generation, MonotonicTime granted)
{
    // Guarded by the controller's lock.
    private int _unitsLeft = units;
    private int _partsLeft = 1;

    public long Generation => generation;

    public MonotonicTime Granted => granted;

    /// <summary>
    /// Lets each part of the work release its own share, so that a stuck part does not keep the room of the others.
    /// Call it before any part has started.
    /// </summary>
    public void Divide(int parts) => _partsLeft = parts;

    /// <summary>Releases one part, if any is left. It is quick, so a worker of the node may call it.</summary>
    public void Release(WorkOutcome outcome) => controller.Release(this, outcome);

    /// <summary>Returns the units of the next part, or 0 if none is left. It requires the controller's lock.</summary>
    internal int TakePart()
    {
        if (_partsLeft == 0) return 0;
        var part = _unitsLeft / _partsLeft--;
        _unitsLeft -= part;
        return part;
    }
}

/// <summary>Whether the duration of admitted work shows the node's load.</summary>
internal enum WorkOutcome
{
    /// <summary>The work has failed, or has waited for its client.</summary>
    Unmeasured,

    Served,
}
