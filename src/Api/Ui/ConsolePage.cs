using System.Net;
using System.Security.Cryptography;
using System.Text;
using Patroni.Raft.StateMachine.State;

namespace Patroni.Raft.Api.Ui;

/// <summary>
/// The console as one document, put together from the files in <c>Page</c>: one request brings all of it, so that no half of it can come from a node of another
/// version. Its policy lets the browser run these very bytes and nothing else, and ask nobody but this cluster.
/// </summary>
internal sealed class ConsolePage
{
    /// <summary>Parts of the one script, in the order in which they build on each other.</summary>
    private static readonly string[] Scripts =
        ["dom", "nodes", "topology", "trend", "stories", "events", "dialogs", "failover", "settings", "main"];

    private readonly string policy, document;

    private ConsolePage(string html, string style, string script)
    {
        document = html.Replace("/*style*/", style, StringComparison.Ordinal).Replace("/*script*/", script, StringComparison.Ordinal);
        policy = $"default-src 'none'; script-src '{Hash(script)}'; style-src '{Hash(style)}'; img-src data:; base-uri 'none'; form-action 'none'; "
            + "frame-ancestors 'none'; require-trusted-types-for 'script'; trusted-types 'none'; connect-src 'self'";
    }

    /// <summary>The document. It tells the script which nodes its policy admits, because a starting agent knows only some.</summary>
    public byte[] DocumentFor(ClusterState state)
    {
        string peers = WebUtility.HtmlEncode(string.Join(' ', state.Peers.Values.Select(static peer => peer.ApiUrl)));
        return Encoding.UTF8.GetBytes(document.Replace("<html ", $"<html data-peers=\"{peers}\" ", StringComparison.Ordinal));
    }

    /// <summary>Reads the program's resources.</summary>
    public static ConsolePage Read() =>
        new(Resource("console.html"), Resource("console.css"), string.Concat(Scripts.Select(static name => Resource(name + ".js"))));

    /// <summary>
    /// The content security policy: besides this node only the others of the cluster may be asked; the page turns to them when this one dies.
    /// </summary>
    /// <param name="state">Who they are.</param>
    /// <param name="isHttps">Whether the page is served over HTTPS.</param>
    public string PolicyFor(ClusterState state, bool isHttps = false) =>
        string.Join(' ', [policy, .. Origins.OfCluster(state, isHttps).Concat(isHttps ? [] : Origins.OfPlainReaders(state))
            .Where(static origin => !origin.Contains('['))]);

    private static string Resource(string name)
    {
        using Stream resource = typeof(ConsolePage).Assembly.GetManifestResourceStream("console/" + name)
            ?? throw new InvalidOperationException($"The program lacks its resource console/{name}.");
        using var reader = new StreamReader(resource, Encoding.UTF8);
        return reader.ReadToEnd();
    }

    private static string Hash(string text) => "sha256-" + Convert.ToBase64String(SHA256.HashData(Encoding.UTF8.GetBytes(text)));
}
