using Patroni.Raft.StateMachine.Effects;
using Patroni.Raft.StateMachine.Values;
using Xunit;

namespace Patroni.Raft.UnitTests;

/// <summary>Permits for tests that call a destructive function directly.</summary>
internal static class Permits
{
    public static DataPermit Remove { get; } = new(DataTreatment.Remove, default, "a test asks for it");
    public static DataPermit Rewind { get; } = new(DataTreatment.Rewind, default, "a test asks for it");
    public static DataPermit SetAside { get; } = new(DataTreatment.SetAside, default, "a test asks for it");

    /// <summary>What an action that clears the data directory may do, and whose data replaces it.</summary>
    public static (DataTreatment Treatment, NodeName? ReplacedBy) Of(NodeAction? action)
    {
        var removal = Assert.IsType<RemoveDataAction>(action);
        return (removal.Permit.Treatment, removal.ReplacedBy);
    }
}
