using System.Text;
using Patroni.Raft.Api.Json;
using Patroni.Raft.StateMachine.Configuration;

namespace Patroni.Raft.Cli.Output;

/// <summary>JSON in the form of Python's <c>json.dumps</c>: blanks after separators, everything beyond ASCII escaped.</summary>
public static class PythonJson
{
    /// <summary>One line of JSON. Unlike the REST API, the command line also escapes the DEL character.</summary>
    public static string Write(SettingValue value) =>
        Encoding.ASCII.GetString(PythonJsonWriter.Format(SettingJson.Write(value))).Replace("\u007f", "\\u007f", StringComparison.Ordinal);
}
