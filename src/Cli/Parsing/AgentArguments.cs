namespace Patroni.Raft.Cli.Parsing;

/// <summary>An agent's command line, for the code that reads it without the parser: startup and node discovery.</summary>
internal static class AgentArguments
{
    /// <summary>Rewrites <c>-c FILE run</c> and <c>run -c FILE</c> as <c>run FILE</c>, and likewise for a witness.</summary>
    public static string[] Normalize(string[] args)
    {
        var at = Array.FindIndex(args, static word => word.Split('=')[0] is "-c" or "--config-file");
        if (at < 0) return args;
        string[] option = [.. args[at].Split('=', 2), .. args[(at + 1)..]];
        if (option is not [_, var file, .. var after]) return args;
        string[] others = [.. args[..at], .. after];
        if (others is not ["run" or "witness", .. var rest]) return args;
        // The CONFIG argument takes precedence over -c.
        var hasConfig = others.Zip(rest).Any(static pair => !TakesValue(pair.First) && !pair.Second.StartsWith('-'));
        return hasConfig ? others : [others[0], file, .. rest];
    }

    private static bool TakesValue(string word) => word is "--name" or "--set" or "--reason" or "-d" or "--dcs" or "--dcs-url";
}
