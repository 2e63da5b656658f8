using System.Runtime.Loader;
using Patroni.Raft.ReleaseInspector;

if (args is not [var subject and ("names" or "commands"), var directory])
{
    Console.Error.WriteLine("usage: Patroni.Raft.ReleaseInspector names|commands BUILD_DIRECTORY");
    return 2;
}

AssemblyLoadContext.Default.Resolving += (context, name) =>
    Path.GetFullPath(Path.Combine(directory, name.Name + ".dll")) is var file && File.Exists(file) ? context.LoadFromAssemblyPath(file) : null;
foreach (string line in subject == "names" ? DeclaredNames.All() : CommandSamples.All()) Console.WriteLine(line);
return 0;
