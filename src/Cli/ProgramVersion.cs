using System.Reflection;

namespace Patroni.Raft.Cli;

/// <summary>The version of the program.</summary>
internal static class ProgramVersion
{
    public static string Current { get; } =
        (typeof(ProgramVersion).Assembly.GetCustomAttribute<AssemblyInformationalVersionAttribute>()?.InformationalVersion ?? "0").Split('+')[0];
}
