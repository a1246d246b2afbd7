namespace KvStore.Linearizability.Search;

/// <summary>
/// Wing and Gong's search for a linearization, with Lowe's cache of visited configurations. The search is iterative and
/// resumable. It places operations one by one into a candidate order. A configuration is the set of placed operations
/// and the resulting state.
/// </summary>
/// <remarks>
/// Three rules prune the search without changing its result:
/// <list type="number">
/// <item>A legal read-only operation is placed immediately, because this excludes no later choice.</item>
/// <item>An operation of unknown outcome is placed only if it changes the state, and never directly before a blind
/// write. In both cases, the order without that operation is equivalent.</item>
/// <item>A configuration is skipped if it was already reached with fewer operations of unknown outcome (see
/// <see cref="VisitedSet"/>).</item>
/// </list>
/// </remarks>
internal sealed class ComponentSearch
{
    private const int StatesReportedMax = 8;

    /// <summary>The approximate memory per operation for the event list, the stack and the bit sets.</summary>
    private const long BytesPerOperation = 64;

    private readonly ComponentPlan _plan;
    private readonly IModel _model;
    private readonly int _goal;
    private readonly EventList _events;
    private readonly UnknownOperations _unknown;
    private readonly VisitedSet _visited;
    private readonly ulong[] _placed;
    private readonly Frame[] _stack;
    private readonly List<int> _furthestStates = [];

    private int _depth;
    private int _state;

    /// <summary>
    /// The highest number among the completed operations in the current order, or −1 if there are none.
    /// </summary>
    private int _lastPlaced = -1;

    private Phase _phase = Phase.Arrive;
    private int _position;

    /// <param name="plan">The operations to order.</param>
    /// <param name="model">The sequential specification of the store.</param>
    /// <param name="memory">The account that is charged for the search's memory.</param>
    /// <param name="goal">The search succeeds when it has placed the <paramref name="goal"/> operations with the
    /// earliest return times.</param>
    public ComponentSearch(ComponentPlan plan, IModel model, MemoryAccount memory, int goal)
    {
        _plan = plan;
        _model = model;
        _goal = goal;
        memory.Charge(plan.Operations.Length * BytesPerOperation);
        _events = new EventList(plan);
        _unknown = new UnknownOperations(plan, model);
        _visited = new VisitedSet(memory, _unknown.Used.Length);
        _placed = new ulong[(plan.CompletedCount + 63) / 64];
        _stack = new Frame[plan.CompletedCount + _unknown.Count];
    }

    private enum Phase
    {
        /// <summary>The search has just reached a configuration and must check it.</summary>
        Arrive,

        /// <summary>The search is trying completed operations, starting at event <see cref="_position"/>.</summary>
        TryCompleted,

        /// <summary>
        /// The search is trying operations of unknown outcome, starting at index <see cref="_position"/>.
        /// </summary>
        TryUnknown,

        /// <summary>All choices in this configuration have been tried, so the search must backtrack.</summary>
        Retreat,
    }

    private enum Placement : byte
    {
        Chosen,
        ReadOnly,
        Unknown,
    }

    public IModel Model => _model;

    /// <summary>The state after all operations in the current order.</summary>
    public int State => _state;

    /// <summary>
    /// The furthest progress so far: the highest N for which the search has found a valid order of the N operations
    /// with the earliest return times.
    /// </summary>
    public int Furthest { get; private set; } = -1;

    /// <summary>A sample of the states that the search reached at <see cref="Furthest"/>.</summary>
    public IReadOnlyList<int> FurthestStates => _furthestStates;

    public long Steps { get; private set; }

    /// <summary>The operations placed, in order, with the state after each.</summary>
    public IEnumerable<(int Operation, int State)> Placed()
    {
        for (var i = 0; i < _depth; i++)
        {
            var operation = _stack[i].Placement is Placement.Unknown
                ? _unknown.NumberOf(_stack[i].Index) : _stack[i].Index;
            yield return (operation, i + 1 < _depth ? _stack[i + 1].StateBefore : _state);
        }
    }

    /// <summary>
    /// Searches until the result is known or about <paramref name="steps"/> transitions have been tried.
    /// </summary>
    /// <exception cref="MemoryBudgetException">The memory budget is exhausted. The call can be retried after memory has
    /// been released.</exception>
    public SearchStatus Run(long steps)
    {
        var end = Steps + steps;
        while (Steps < end)
        {
            switch (_phase)
            {
                case Phase.Arrive:
                    if (TryArrive()) return SearchStatus.Found;
                    break;
                case Phase.TryCompleted:
                    TryCompleted();
                    break;
                case Phase.TryUnknown:
                    TryUnknown();
                    break;
                default:
                    if (!TryBacktrack()) return SearchStatus.Exhausted;
                    break;
            }
        }
        return SearchStatus.Running;
    }

    /// <summary>
    /// Visits the current configuration, and returns true if it meets the goal. The call can be retried if it runs out
    /// of memory.
    /// </summary>
    private bool TryArrive()
    {
        PlaceReads();
        Steps++;
        var blocking = _events.First == _events.Tail ? _plan.CompletedCount : _plan.ReturnRank[_events.Blocking];
        Note(blocking);
        if (blocking >= _goal) return true;
        var firstWord = _events.First >> 6;
        var window = _placed.AsSpan(firstWord..((Math.Max(_lastPlaced, _events.First) >> 6) + 1));
        var isNew = _visited.TryAdd(firstWord, window, _unknown.Used, _state);
        (_phase, _position) = isNew ? (Phase.TryCompleted, _events.First) : (Phase.Retreat, 0);
        return false;
    }

    private void PlaceReads()
    {
        for (var node = _events.First; _events.IsCall(node); node = _events.Next(node))
        {
            if (!_model.IsReadOnly(node)) continue;
            Steps++;
            if (_model.TryStep(_state, node, out _)) Place(node, _state, Placement.ReadOnly);
        }
    }

    private void Note(int blocking)
    {
        if (blocking < Furthest) return;
        if (blocking > Furthest) _furthestStates.Clear();
        Furthest = blocking;
        if (_furthestStates.Count < StatesReportedMax && !_furthestStates.Contains(_state)) _furthestStates.Add(_state);
    }

    private void TryCompleted()
    {
        var afterUnknown = IsAfterUnknown;
        for (; _events.IsCall(_position); _position = _events.Next(_position))
        {
            if (_model.IsReadOnly(_position) || (afterUnknown && _model.IsBlindWrite(_position))) continue;
            Steps++;
            if (!_model.TryStep(_state, _position, out var next)) continue;
            Place(_position, next, Placement.Chosen);
            _phase = Phase.Arrive;
            return;
        }
        (_phase, _position) = (Phase.TryUnknown, 0);
    }

    private void TryUnknown()
    {
        if (_unknown.Count > 0 && TryUnknown(_plan.ReturnOf(_events.Blocking))) return;
        _phase = Phase.Retreat;
    }

    private bool TryUnknown(long time)
    {
        var afterUnknown = IsAfterUnknown;
        for (; _position < _unknown.Count && _unknown.IsCalledBy(_position, time); _position++)
        {
            if (!_unknown.IsReady(_position)) continue;
            var operation = _unknown.NumberOf(_position);
            if (afterUnknown && _model.IsBlindWrite(operation)) continue;
            Steps++;
            if (!_model.TryStep(_state, operation, out var next) || next == _state) continue;
            _stack[_depth++] = new Frame(_position, _state, _lastPlaced, Placement.Unknown);
            _unknown.Use(_position);
            _state = next;
            _phase = Phase.Arrive;
            return true;
        }
        return false;
    }

    /// <summary>
    /// Whether the last placed operation has an unknown outcome, so no operation has observed its effect yet.
    /// </summary>
    private bool IsAfterUnknown => _depth > 0 && _stack[_depth - 1].Placement is Placement.Unknown;

    private void Place(int operation, int next, Placement placement)
    {
        _stack[_depth++] = new Frame(operation, _state, _lastPlaced, placement);
        _placed[operation >> 6] |= 1UL << operation;
        _lastPlaced = Math.Max(_lastPlaced, operation);
        _events.Lift(operation);
        _state = next;
    }

    /// <summary>
    /// Backtracks to the last choice and continues with the next alternative. Returns false if no choice is left to
    /// undo.
    /// </summary>
    private bool TryBacktrack()
    {
        while (_depth > 0)
        {
            var frame = _stack[--_depth];
            (_state, _lastPlaced) = (frame.StateBefore, frame.LastPlacedBefore);
            if (frame.Placement is Placement.Unknown)
            {
                _unknown.PutBack(frame.Index);
                (_phase, _position) = (Phase.TryUnknown, frame.Index + 1);
                return true;
            }
            _placed[frame.Index >> 6] &= ~(1UL << frame.Index);
            _events.PutBack(frame.Index);
            if (frame.Placement is Placement.ReadOnly) continue;
            (_phase, _position) = (Phase.TryCompleted, _events.Next(frame.Index));
            return true;
        }
        return false;
    }

    /// <param name="Index">The number of a completed operation, or the index of an operation of unknown
    /// outcome.</param>
    /// <param name="StateBefore">The state to which the operation was applied.</param>
    /// <param name="LastPlacedBefore">The value of <see cref="_lastPlaced"/> to restore when backtracking.</param>
    /// <param name="Placement">The reason why the operation was placed.</param>
    private readonly record struct Frame(int Index, int StateBefore, int LastPlacedBefore, Placement Placement);
}
