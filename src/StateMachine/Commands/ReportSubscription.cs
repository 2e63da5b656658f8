using Patroni.Raft.StateMachine.Codecs;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Commands;

/// <summary>
/// The primary has set <c>synchronous_commit = on</c> for a subscription. Needs <see cref="FeatureLevels.ProfileLevel"/>.
/// </summary>
/// <param name="Node">The primary.</param>
/// <param name="Database">The subscription's database.</param>
/// <param name="Subscription">The subscription.</param>
public sealed record ReportSubscription(NodeName Node, string Database, string Subscription) : Command
{
    internal override CommandTag Tag => CommandTag.ReportSubscription;

    internal override void Write(WireWriter w) => w.Node(Node).Text(Database).Text(Subscription);

    internal static ReportSubscription Read(ref WireReader r) => new(r.Node(), r.Text(), r.Text());
}
