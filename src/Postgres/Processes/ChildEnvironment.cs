using System.Text.RegularExpressions;

namespace Patroni.Raft.Postgres.Processes;

/// <summary>What children get of this process's environment.</summary>
public static partial class ChildEnvironment
{
    // What the agent was told is not for PostgreSQL: passwords among it, and systemd's notification socket is the agent's. Any process of the same user can
    // read an environment; and libpq prefers PGPASSWORD to the password file that a tool is given.
    private static readonly string[] HiddenPrefixes = ["PATRONI_", "DOTNET_", "NOTIFY_SOCKET", "WATCHDOG_", "ASPNETCORE_", "PGPASSWORD"];

    /// <summary>Whether a variable is kept from children.</summary>
    public static bool IsHidden(string name, bool keepsKubernetes = false) =>
        HiddenPrefixes.Any(prefix => name.StartsWith(prefix, StringComparison.Ordinal))
        || (!keepsKubernetes && (name.StartsWith("KUBERNETES_", StringComparison.Ordinal) || ServiceLink().IsMatch(name)));

    // Kubernetes tells every container of every service of its namespace (enableServiceLinks): some hundred of them fill more than an order to the guard holds.
    [GeneratedRegex("^[A-Z0-9_]+_(SERVICE_HOST|SERVICE_PORT(_[A-Z0-9_]+)?|PORT_[0-9]+_(TCP|UDP|SCTP)(_(PROTO|PORT|ADDR))?)$")]
    private static partial Regex ServiceLink();

    /// <summary>Takes out what is kept from children.</summary>
    public static void Hide(IDictionary<string, string?> environment)
    {
        foreach (string name in environment.Keys.Where(static name => IsHidden(name)).ToArray()) environment.Remove(name);
    }
}
