using System.Reflection;
using Xunit.Sdk;

namespace Patroni.Raft.IntegrationTests.Cluster.Harness;

/// <summary>Major versions of PostgreSQL for a theory. Those that this machine has no way to get are reported as not run.</summary>
internal sealed class MajorsAttribute : DataAttribute
{
    public MajorsAttribute(params int[] majors)
    {
        Majors = majors;
        if (!majors.All(OtherPostgres.CanBeHad))
            Skip = "No Debian release had this version, and this machine has no micromamba, which gets it from conda-forge.";
    }

    public int[] Majors { get; }

    public override IEnumerable<object[]> GetData(MethodInfo testMethod) =>
        VersionsTests.Versions.Chosen.Intersect(Majors).Select(static major => new object[] { major });
}
