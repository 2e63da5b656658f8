namespace Patroni.Raft.Cli.Client;

/// <summary>
/// The REST API address that a member advertises. <see cref="ApiClient"/> names the member in every request to such an
/// address, because the address can lead to another agent.
/// </summary>
internal sealed class MemberUri : Uri
{
    private MemberUri(Uri address, string member) : base(address.AbsoluteUri) => Member = member;

    public string Member { get; }

    /// <summary>The address of a node; null if the text is no URL. A voter that has not registered has no name.</summary>
    public static Uri? Of(string? member, string? apiUrl) => ClusterView.BaseAddress(apiUrl) is not { } address ? null
        : string.IsNullOrEmpty(member) ? address
        : new MemberUri(address, member);

    /// <summary>The same address, for a request that any member of the cluster may serve.</summary>
    public static Uri ForAnyMember(Uri address) => address is MemberUri ? new(address.AbsoluteUri) : address;
}
