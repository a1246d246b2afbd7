using KvStore.Simulation.World;

namespace KvStore.Simulation.Faults;

/// <summary>
/// Delivers most network frames twice, so that nodes receive the messages of a finished cross-group commit again and
/// out of order.
/// </summary>
internal sealed class RepeatedFrames : IFault
{
    public string Name => "repeated-frames";
    public int Weight => 6;

    public Action? Begin(FaultScene scene)
    {
        scene.Cluster.Network.Weather = NetworkWeather.Fine with { RepeatedOfThousand = 700 };
        return () => scene.Cluster.Network.Weather = NetworkWeather.Fine;
    }
}
