using System.Reflection;
using Xunit;

namespace Patroni.Raft.Tests.Shared;

/// <summary>Lists the cases of this assembly for tests/cases/plan.py, in the file that TEST_CASE_LIST names.</summary>
public sealed class CaseListTests
{
    [Fact]
    public void Every_test_belongs_to_cases_with_distinct_plain_names()
    {
        List<string> lines = [];
        foreach (Type type in typeof(CaseListTests).Assembly.GetExportedTypes().Where(static type => !type.IsAbstract))
        {
            foreach (MethodInfo test in type.GetMethods().Where(static method => method.IsDefined(typeof(FactAttribute))))
            {
                if (type == typeof(CaseListTests)) continue;
                (string Name, string Group)[] cases =
                    [.. test.GetCustomAttribute<SeriesAttribute>()?.Of(type).Listed ?? [(Cases.NameOf(type), Cases.NameOf(type))]];
                Assert.NotEmpty(cases);
                Assert.Distinct(cases.Select(static one => one.Name));
                Assert.All(cases, static one => Assert.DoesNotMatch(@"[\s*?\[\\]", one.Name));
                lines.AddRange(cases.Select(one => $"{one.Name} {one.Group} {type.FullName}.{test.Name}"));
            }
        }
        if (Environment.GetEnvironmentVariable("TEST_CASE_LIST") is { Length: > 0 } file) File.WriteAllLines(file, lines);
    }
}
