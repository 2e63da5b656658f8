using Patroni.Raft.Api.Contracts;
using Patroni.Raft.Cli.Client;
using Patroni.Raft.Linux;
using Patroni.Raft.Postgres.Directories;
using Patroni.Raft.Raft;
using Patroni.Raft.Raft.Security;

namespace Patroni.Raft.Cli.Setup;

/// <summary>Makes a join token. The cluster receives only the hash of its secret.</summary>
internal static class TokenIssuer
{
    public const int DefaultUses = 2;
    public static readonly TimeSpan DefaultLifetime = TimeSpan.FromHours(1);
    private static readonly TimeSpan RequestLimit = TimeSpan.FromSeconds(20), ShortWait = TimeSpan.FromSeconds(5), LongWait = TimeSpan.FromMinutes(2);

    /// <summary>Returns the token's text. A patient caller also waits for an agent that is only starting.</summary>
    /// <exception cref="CliException">The cluster has no shared password, cannot be reached, or refuses.</exception>
    public static async Task<string> IssueAsync(
        SignedClient cluster, TimeSpan lifetime, int uses, bool isPatient, Terminal terminal, CancellationToken cancellation)
    {
        if (cluster.Found is not { RaftPassword: { } password, Scope: { } scope, Urls.IsEmpty: false })
        {
            throw new CliException("A token needs the raft.password of the cluster. Run the command on a member as root or postgres, "
                + $"or use -c FILE. {cluster.Found.PasswordProblem ?? "A cluster without raft.password adds nodes as in docs/membership.md"}.");
        }
        string secret = JoinToken.NewSecret();
        var request = new TokenRequest(JoinToken.Hash(secret), (int)lifetime.TotalSeconds, uses);
        var patience = new Patience(isPatient ? LongWait : ShortWait, terminal);
        for (int attempt = 0; ; attempt++)
        {
            Uri node = cluster.Api.Nodes[attempt % cluster.Api.Nodes.Count];
            (ApiAnswer? answer, string failure) =
                await cluster.Api.TrySendAsync(node, HttpMethod.Post, "/raft/tokens", ApiJson.ToTree(request), RequestLimit, cancellation);
            if (answer is { IsSuccess: true })
            {
                string key = JoinChannel.GroupKeys(RaftSecurity.Password(password, scope)).First();
                InspectionResponse? issuer = (await new Inspector(cluster.Api).InspectAsync(node, new(), cancellation)).Report;
                // This command may reach the node by loopback, but the new machine needs the node's connect_address.
                Uri api = ClusterView.BaseAddress(issuer?.Members.FirstOrDefault(member => member.Name == issuer.Name)?.ApiUrl) ?? node;
                return new JoinToken(scope, api, JoinChannel.Fingerprint(key), secret)
                { Instance = InstanceOf(cluster.Found.Origin, scope, issuer?.Name) }.Format();
            }
            if (answer is { Status: not 503 }) throw new CliException(Inspector.Describe(node, answer));
            await patience.PauseAsync(answer?.Body ?? failure, "No token was made.", cancellation);
        }
    }

    /// <exception cref="CliException">The file has other content than an earlier token.</exception>
    public static void RequireReplaceable(string? path)
    {
        if (Path.Exists(path) && (RegularFile.SizeOf(path) is not { } size || (size > 0 && JoinToken.Parse(DurableFile.Tail(path, 4096)) is null)))
            throw new CliException($"--token-file: {path} exists and is not a token file. Choose another path.", 2);
    }

    /// <summary>Writes a token for another process, which never sees half of it.</summary>
    public static void Write(string path, string token) => DurableFile.Write(path, token + "\n");

    /// <summary>
    /// The systemd instance of a member's file, so that a cluster has one unit name. Null if <c>join</c> would choose that
    /// name anyway, or if the file is named after its node.
    /// </summary>
    internal static string? InstanceOf(string file, string scope, string? node) =>
        Path.GetFileNameWithoutExtension(file) is var name && file == $"{AgentService.ConfigurationDirectory}/{name}.yml"
        && name == Machine.InstanceOf(name) && name != Machine.InstanceOf(scope)
        && node is not null && !name.Contains(node, StringComparison.Ordinal)
            ? name
            : null;
}
