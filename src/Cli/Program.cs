using Patroni.Raft;
using Patroni.Raft.Cli;
using Patroni.Raft.Cli.Checks;
using Patroni.Raft.Cli.Dispatch;
using Patroni.Raft.Cli.Parsing;
using Patroni.Raft.Cli.Sandbox.Cluster;
using Patroni.Raft.Cli.Verbs;
using Patroni.Raft.Guard.Client;
using Patroni.Raft.Guard.Server;
using Patroni.Raft.Linux;
using Patroni.Raft.Linux.Addresses;
using Patroni.Raft.Postgres.Logins;
using Patroni.Raft.Postgres.Processes;

// Before anything else: a guard loads nothing that an agent or a command needs.
if (args is [GuardProgram.Verb, ..]) return GuardProgram.Run(args.AsSpan(1));

if (args is [SandboxHelper.Verb, ..]) return SandboxHelper.Run(args[1..]);

// A thread keeps the arena that it has got, so the limit precedes the first thread.
ProcessMemory.LimitArenas();

args = AgentArguments.Normalize(args);

if (FirstProcess.IsThis && args is ["run" or "witness", ..])
{
    GuardCommand self = GuardCommand.ThisProgram();
    return await FirstProcess.RunAsync(self.File, [.. self.Arguments, .. args]);
}

// What the service manager gave for the guard is passed on to the guard alone.
if (args is ["run", ..]) HostNetwork.KeepRights();

CertificateDownloads.DisableInProcess();
SystemCertificates.Omit();

try
{
    return await CommandLine.RunAsync(args, Terminal.Process, ProgramName.Current);
}
// An agent must end at once after a defect, so its exceptions are left to the runtime.
catch (Exception error) when (args is not ["run" or "witness", ..])
{
    Console.Error.WriteLine($"Error: The command failed: {ErrorText.Of(error)}. Please report this as a bug, with these details:\n{error}");
    return args.Contains(CheckVerb.Name) ? (int)CheckStatus.Unknown : 1;
}
