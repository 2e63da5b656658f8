using Patroni.Raft.IntegrationTests.Api;
using Xunit;

namespace Patroni.Raft.IntegrationTests.CommandLine;

/// <summary>What <c>packaging/package</c> makes of the program. Installed, upgraded and removed the package is by tests/package.</summary>
public sealed class PackageTests
{
    [Fact]
    public async Task A_package_has_what_belongs_to_the_program_and_can_be_made_again_byte_by_byte()
    {
        string directory = Directory.CreateTempSubdirectory("k").FullName;
        try
        {
            string[] made = await MakeAsync(Path.Combine(directory, "first"));
            string archive = made[0], package = made[1];
            string files = await RunAsync("dpkg-deb", "--contents", package);
            foreach (string file in (string[])
                ["usr/bin/patroni-raft", "usr/lib/systemd/system/patroni-raft@.service", "usr/share/man/man1/patroni-raft.1.gz",
                    "usr/share/bash-completion/completions/patronictl",
                 "usr/share/zsh/vendor-completions/_patroni-raft", "usr/share/fish/vendor_completions.d/patronictl.fish",
                 "usr/share/doc/patroni-raft/examples/main.yml", "usr/share/doc/patroni-raft/docs/troubleshooting.md"])
                Assert.Contains($" ./{file}", files);
            Assert.Contains("/examples/main.yml", await RunAsync("tar", "-tzf", archive));

            string unpacked = Path.Combine(directory, "unpacked");
            await RunAsync("dpkg-deb", "--raw-extract", package, unpacked);
            foreach (string script in (string[])["postinst", "prerm", "postrm"]) await RunAsync("/bin/sh", "-n", Path.Combine(unpacked, "DEBIAN", script));
            // Every page is that of its program.
            Assert.Contains(".TH PATRONICTL 1", await RunAsync("gzip", "-dc", Path.Combine(unpacked, "usr/share/man/man1/patroni-raft-patronictl.1.gz")));

            foreach (string again in await MakeAsync(Path.Combine(directory, "second")))
                Assert.Equal(await File.ReadAllBytesAsync(Path.Combine(directory, "first", Path.GetFileName(again))), await File.ReadAllBytesAsync(again));
        }
        finally
        {
            Directory.Delete(directory, recursive: true);
        }

        async Task<string[]> MakeAsync(string target)
        {
            // Packed quickly: how small it is says nothing here.
            string names = await RunAsync("env", "DPKG_DEB_COMPRESSOR_LEVEL=1", "DEBFULLNAME=Nobody", "DEBEMAIL=nobody@example.org",
                "SOURCE_DATE_EPOCH=1700000000", Path.Combine(Repository.Root, "packaging", "package"), Product.Program, target);
            return [.. names.Split('\n', StringSplitOptions.RemoveEmptyEntries).Select(name => Path.Combine(target, name))];
        }

        async Task<string> RunAsync(string program, params string[] arguments)
        {
            Printed result = await Product.RunProgramAsync(directory, program, arguments, seconds: 600);
            Assert.True(result.ExitCode == 0, $"{program} {string.Join(' ', arguments)}: {result.Error}");
            return result.Output;
        }
    }
}
