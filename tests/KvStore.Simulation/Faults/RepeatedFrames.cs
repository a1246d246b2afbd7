using KvStore.Simulation.World;

namespace KvStore.Simulation.Faults;

/// <summary>Most frames arrive a second time, so the steps of a finished commit are repeated out of order.</summary>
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
