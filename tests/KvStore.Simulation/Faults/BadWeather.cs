using KvStore.Simulation.World;

namespace KvStore.Simulation.Faults;

/// <summary>
/// Makes the whole network unreliable for a while. Frames may be lost, duplicated, reordered, delayed or delivered very
/// late, and client requests may be lost. Each of these effects is enabled at random.
/// </summary>
internal sealed class BadWeather : IFault
{
    public string Name => "weather";
    public int Weight => 6;

    public Action? Begin(FaultScene scene)
    {
        var random = scene.Random;
        scene.Cluster.Network.Weather = new NetworkWeather(Some(200), Some(200), Some(400), Some(120_000), Some(80));
        scene.Run.ClientNetwork.LostOfThousand = Some(150);
        return () =>
        {
            scene.Cluster.Network.Weather = NetworkWeather.Fine;
            scene.Run.ClientNetwork.LostOfThousand = 0;
        };

        int Some(int most) => random.Chance(60) ? random.Next(most) : 0;
    }
}
