namespace KvStore.Simulation.World;

/// <summary>The simulation cannot continue. The message names the seed and the time.</summary>
internal sealed class SimulationException(string message) : Exception(message);

/// <summary>Unwinds the stack of a node whose process has died, so that its remaining code has no effect.</summary>
internal sealed class LifeEndedException() : Exception("the node is no more");
