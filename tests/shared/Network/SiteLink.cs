namespace Patroni.Raft.Tests.Shared;

/// <summary>
/// The line between two sites: one cable between their bridges. Cut, it is as silent as a cut within a site, because packets vanish at the receiving nodes.
/// Faults within a site, and their undoing, leave it alone; clients beside the bridges reach every node whatever happens to it.
/// </summary>
internal sealed class SiteLink : IDisposable
{
    private readonly NodeNetwork one, other;

    public SiteLink(NodeNetwork one, NodeNetwork other)
    {
        (this.one, this.other) = (one, other);
        Shell.Run("ip", "link", "add", one.Line, "type", "veth", "peer", "name", other.Line);
        foreach (NodeNetwork site in new[] { one, other }) Shell.Run("ip", "link", "set", site.Line, "master", site.Bridge, "up");
    }

    /// <summary>Lets no packet pass, either way.</summary>
    public void Cut()
    {
        CutInto(one);
        CutInto(other);
    }

    /// <summary>Lets no packet reach one of the sites, which is still heard by the other.</summary>
    public void CutInto(NodeNetwork site) => site.Ignore(site == one ? other : one);

    /// <summary>Makes it slow both ways: late packets where the kernel can delay them, else a pipe that is narrower than what is written.</summary>
    public void Slow()
    {
        foreach (NodeNetwork site in new[] { one, other })
        {
            Shell.Run("tc", site.HasDelay
                ? ["qdisc", "replace", "dev", site.Line, "root", "netem", "delay", "150ms", "75ms"]
                : ["qdisc", "replace", "dev", site.Line, "root", "tbf", "rate", "800kbit", "burst", "16kb", "latency", "400ms"]);
        }
    }

    public void Heal()
    {
        foreach (NodeNetwork site in new[] { one, other })
        {
            site.Ignore(null);
            Shell.Can("tc", "qdisc", "delete", "dev", site.Line, "root");
        }
    }

    /// <summary>Its other end goes with it.</summary>
    public void Dispose() => Shell.Can("ip", "link", "delete", one.Line);
}
