using System.Net.Http.Headers;

namespace Patroni.Raft.Agent;

/// <summary>
/// The agent that a REST request is meant for. An advertised address can lead to another agent, so the sender states the
/// names, and the receiver compares them with its own.
/// </summary>
/// <param name="Cluster">The name of the cluster; null if the sender does not know it.</param>
/// <param name="Member">The name of the member; null if any member of the cluster will do.</param>
public sealed record Addressee(string? Cluster, string? Member)
{
    /// <summary>The request headers. Their values are percent-encoded.</summary>
    public const string ClusterHeader = "Raft-Cluster", MemberHeader = "Raft-Member";

    /// <summary>The header that holds the code of a result.</summary>
    public const string CodeHeader = "Raft-Code";

    /// <summary>The code of a request that another agent has received and refused.</summary>
    public const string MisdirectedCode = "request.misdirected";

    private const int LongestRefusal = 800;

    /// <summary>Writes the names into a request.</summary>
    public void AddTo(HttpRequestHeaders headers)
    {
        if (Cluster is not null) headers.Add(ClusterHeader, Uri.EscapeDataString(Cluster));
        if (Member is not null) headers.Add(MemberHeader, Uri.EscapeDataString(Member));
    }

    /// <summary>Why the agent with these names must not serve the request, with the next step. Null if it may.</summary>
    public string? WhyNot(string cluster, string member)
    {
        if ((Cluster ?? cluster) == cluster && (Member ?? member) == member) return null;
        string reached = $"has reached {member} of cluster {cluster}, and was not carried out";
        return Member is null
            ? $"The request for cluster {Cluster} {reached}. Correct the address, or the scope in the configuration."
            : $"The request for {Member} of cluster {Cluster ?? cluster} {reached}. "
                + $"Correct restapi.connect_address on {Member}, and reload its agent with SIGHUP.";
    }

    /// <summary>The text of a response that refuses a misdirected request; null for any other response.</summary>
    public static async Task<string?> RefusalAsync(HttpResponseMessage response, CancellationToken cancellation)
    {
        if (!response.Headers.TryGetValues(CodeHeader, out var codes) || !codes.Contains(MisdirectedCode)) return null;
        string text = System.Text.Encoding.UTF8.GetString(await response.Content.ReadAsByteArrayAsync(cancellation));
        return string.Concat(text.Where(static c => !char.IsControl(c)).Take(LongestRefusal));
    }
}
