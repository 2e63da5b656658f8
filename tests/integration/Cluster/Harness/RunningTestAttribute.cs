using System.Reflection;
using Patroni.Raft.IntegrationTests.Cluster.Harness;
using Xunit.Sdk;

[assembly: RunningTest]

namespace Patroni.Raft.IntegrationTests.Cluster.Harness;

/// <summary>Tells a fixture which test calls it.</summary>
[AttributeUsage(AttributeTargets.Assembly)]
internal sealed class RunningTestAttribute : BeforeAfterTestAttribute
{
    private static readonly AsyncLocal<string> Current = new();

    public static string Name => Current.Value ?? "the fixture";

    public override void Before(MethodInfo methodUnderTest) =>
        Current.Value = $"{methodUnderTest.DeclaringType?.Name}.{methodUnderTest.Name}";
}
