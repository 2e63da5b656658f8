using YamlDotNet.Core;

namespace Patroni.Raft.Agent.Configuration;

/// <summary>YAML that is valid but cannot be a configuration. Unlike the parser's messages, this one is for the user.</summary>
internal sealed class YamlContentException(Mark start, Mark end, string message) : YamlException(start, end, message);
