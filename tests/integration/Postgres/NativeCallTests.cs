using System.Reflection;
using System.Runtime.InteropServices;
using System.Text.RegularExpressions;
using Patroni.Raft.Linux;
using Patroni.Raft.Postgres.Processes;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Postgres;

/// <summary>
/// Lets the C compiler compare the native declarations with the headers. The other processor is checked where its cross compiler is
/// installed, as after packaging/release.
/// </summary>
public sealed class NativeCallTests
{
    private const BindingFlags All = BindingFlags.Public | BindingFlags.NonPublic | BindingFlags.Static | BindingFlags.Instance | BindingFlags.DeclaredOnly;

    private const string Headers =
        "dirent errno fcntl grp locale malloc poll pwd sched signal spawn stddef stdio stdlib time unistd sys/eventfd sys/file sys/ioctl "
        + "sys/mman sys/prctl sys/resource sys/shm sys/socket sys/stat sys/syscall sys/timerfd sys/un sys/wait linux/capability linux/if_packet "
        + "linux/inet_diag linux/rtnetlink linux/tcp linux/watchdog sys/inotify";

    // {Type.Name} is a constant of the product. The plain numbers are those that its methods use.
    private const string Facts = """
        sizeof(siginfo_t) <= 128 && AT(siginfo_t, si_code, 8, 4) && AT(siginfo_t, si_pid, 16, 4) && AT(siginfo_t, si_status, 24, 4) && CLD_EXITED == 1
        sizeof(struct statx) <= 256 && AT(struct statx, stx_uid, 20, 4) && AT(struct statx, stx_gid, 24, 4) && AT(struct statx, stx_mode, 28, 2)
        AT(struct statx, stx_ino, 32, 8) && AT(struct statx, stx_size, 40, 8) && AT(struct statx, stx_btime, 80, 16) && AT(struct statx, stx_ctime, 96, 16)
        AT(struct statx, stx_dev_major, 136, 4) && AT(struct statx, stx_dev_minor, 140, 4) && AT(struct statx_timestamp, tv_nsec, 8, 4)
        PATH_MAX <= 4096 && MADV_DONTNEED == 4 && sizeof(struct sched_param) == 4 && sizeof(time_t) == 8
        SYS_getdents64 == CPU(217, 61) && SYS_renameat2 == CPU(316, 276) && SYS_setresuid == CPU(117, 147) && SYS_setresgid == CPU(119, 149)
        O_DIRECT == CPU(0x4000, 0x10000) && O_NONBLOCK == {OwnerFile.ONonBlock} && O_NONBLOCK == {WatchdogDevice.ONonBlock}
        sizeof(posix_spawnattr_t) <= {ChildProcess.OpaqueSize} && sizeof(posix_spawn_file_actions_t) <= {ChildProcess.OpaqueSize}
        sizeof(sigset_t) <= {ChildProcess.OpaqueSize} && POSIX_SPAWN_SETSID == {ChildProcess.SpawnSetSid}
        POSIX_SPAWN_SETSIGDEF == {ChildProcess.SpawnSetSigDef} && POSIX_SPAWN_SETSIGMASK == {ChildProcess.SpawnSetSigMask}
        sizeof(struct tm) <= {TimeZoneName.BrokenDownTime} && (LC_CTYPE_MASK | LC_COLLATE_MASK) == {HostCalls.TypeAndCollation}
        AT(struct dirent64, d_reclen, {ProcessTable.LengthOfEntry}, 2) && offsetof(struct dirent64, d_name) == {ProcessTable.FirstName}
        sizeof(struct watchdog_info) <= {WatchdogDevice.InfoSize} && WDIOC_GETSUPPORT == {WatchdogDevice.GetSupport}
        WDIOC_SETTIMEOUT == {WatchdogDevice.SetTimeoutCommand} && WDIOC_GETTIMEOUT == {WatchdogDevice.GetTimeoutCommand}
        WDIOC_KEEPALIVE == {WatchdogDevice.KeepAliveCommand} && CLOCK_BOOTTIME == {BootClock.ClockBootTime}
        AT(struct tcp_info, tcpi_segs_out, {PortKnock.SegmentsOutOffset}, 4) && TCP_INFO == {PortKnock.TcpInfo} && TCP_QUICKACK == {PortKnock.TcpQuickAck}
        RLIMIT_NOFILE == {DescriptorLimit.NoFile} && RLIMIT_LOCKS == {LaunchMark.Locks} && RLIMIT_RSS == {MarkedProcesses.ResidentSet}
        CAP_NET_ADMIN == {HostNetwork.NetAdmin} && CAP_NET_RAW == {HostNetwork.NetRaw} && sizeof(struct nlmsghdr) == {RouteMessage.HeaderBytes}
        sizeof(struct inet_diag_req_v2) == {ConnectionMessage.BodyBytes} && sizeof(struct inet_diag_sockid) == {ConnectionMessage.IdentityBytes}
        IN_NONBLOCK == {DeletionWatch.NonBlocking} && IN_CLOEXEC == O_CLOEXEC && IN_DELETE == {DeletionWatch.Deleted}
        IN_Q_OVERFLOW == {DeletionWatch.Overflow} && sizeof(struct inotify_event) == {DeletionWatch.HeaderBytes}
        AT(struct inotify_event, mask, 4, 4) && AT(struct inotify_event, len, 12, 4)
        """;

    private static readonly Dictionary<string, string> Renamed = new()
    {
        ["StatxTypeAndMode"] = "(STATX_TYPE | STATX_MODE)", ["SockDatagram"] = "SOCK_DGRAM", ["NetlinkConnections"] = "NETLINK_SOCK_DIAG",
        ["AmbientIsSet"] = "PR_CAP_AMBIENT_IS_SET", ["AmbientRaise"] = "PR_CAP_AMBIENT_RAISE", ["AmbientLower"] = "PR_CAP_AMBIENT_LOWER",
    };

    private static readonly Dictionary<string, string> Structures = new()
    {
        ["PollFd"] = "pollfd fd events revents",
        ["ResourceLimit"] = "rlimit rlim_cur rlim_max",
        ["SocketAddress"] = "sockaddr_un sun_family sun_path",
        ["PeerCredentials"] = "ucred pid uid gid",
        ["TimerSpec"] = "itimerspec it_interval.tv_sec it_interval.tv_nsec it_value.tv_sec it_value.tv_nsec",
        ["TimeSpec"] = "timespec tv_sec tv_nsec",
        ["LinkAddress"] = "sockaddr_ll sll_family sll_protocol sll_ifindex sll_hatype sll_pkttype sll_halen sll_addr",
        ["PasswordEntry"] = "passwd pw_name pw_passwd pw_uid pw_gid pw_gecos pw_dir",
    };

    private static readonly Type[] Types = [.. typeof(Libc).Assembly.GetTypes(), .. typeof(ChildProcess).Assembly.GetTypes()];

    public static TheoryData<string> Compilers =>
        ["cc", .. new[] { "/usr/bin/x86_64-linux-gnu-gcc", "/usr/bin/aarch64-linux-gnu-gcc" }.Where(File.Exists)];

    [Theory]
    [MemberData(nameof(Compilers))]
    public async Task Constants_structures_buffers_and_signatures_match_the_C_headers(string compiler)
    {
        string directory = Directory.CreateTempSubdirectory("n").FullName, file = Path.Combine(directory, "calls.c");
        await File.WriteAllLinesAsync(file, [
            "#define _GNU_SOURCE", .. Headers.Split(' ').Select(static header => $"#include <{header}.h>"),
            "#define AT(type, field, offset, size) (offsetof(type, field) == offset && sizeof(((type *)0)->field) == size)",
            "#ifdef __aarch64__", "#define CPU(x64, arm64) arm64", "#else", "#define CPU(x64, arm64) x64", "#endif"]);
        string declared = (await Product.RunProgramAsync(directory, compiler, ["-E", "-dD", file])).Output;
        ILookup<string, string> names = Regex.Matches(declared, @"\b(SYS_\w+|[A-Z][A-Z0-9_]+)\b").Select(static name => name.Value)
            .ToLookup(static name => name.Replace("_", "", StringComparison.Ordinal), StringComparer.OrdinalIgnoreCase);
        string[] facts =
        [
            .. Regex.Replace(Facts, @"\{(\w+)\.(\w+)\}", static name =>
                $"{Types.Single(type => type.Name == name.Groups[1].Value).GetField(name.Groups[2].Value, All)!.GetRawConstantValue()}").Split('\n'),
            .. typeof(Libc).GetFields(All).Where(static field => field.IsLiteral).Select(field =>
                $"{Renamed.GetValueOrDefault(field.Name) ?? names[field.Name].MaxBy(static name => name.Length) ?? field.Name} == {field.GetRawConstantValue()}"
                    .Replace("POLL_IN", "POLLIN", StringComparison.Ordinal)),
            .. typeof(Libc).GetNestedTypes(All).Concat(typeof(BootClock).GetNestedTypes(All)).Where(static type => type.IsValueType).SelectMany(LayoutOf),
        ];
        string[] calls = [.. Types.SelectMany(static type => type.GetMethods(All))
            .Where(static method => method.IsDefined(typeof(LibraryImportAttribute))).Select(CallOf)];
        Assert.NotEmpty(calls);
        await File.AppendAllLinesAsync(file, [.. facts.Select(static fact => $"_Static_assert({fact}, \"\");"), "void calls(void *p) {", .. calls, "}"]);

        Printed result = await Product.RunProgramAsync(directory, "env",
            ["LC_ALL=C", compiler, "-fsyntax-only", "-Wtraditional-conversion", "-Werror=int-conversion", "-Werror=implicit-function-declaration", file]);
        Directory.Delete(directory, recursive: true);
        // A short is always passed as an int.
        Assert.True(result.ExitCode == 0 && !Regex.IsMatch(result.Error, "(?<!setflags') with different width"), result.Error);
    }

    private static IEnumerable<string> LayoutOf(Type type)
    {
        string[] names = Structures[type.Name].Split(' ');
        // The C library allocates the password entry, of which only the beginning is declared.
        yield return $"sizeof(struct {names[0]}) {(type.Name == "PasswordEntry" ? ">=" : "==")} {Marshal.SizeOf(type)}";
        foreach ((int index, FieldInfo field) in type.GetFields(All).Index())
            yield return $"AT(struct {names[0]}, {names[index + 1]}, {Marshal.OffsetOf(type, field.Name)}, {Marshal.SizeOf(field.FieldType)})";
    }

    private static string CallOf(MethodInfo method)
    {
        IEnumerable<string> arguments = method.GetParameters().Select(static parameter => parameter.ParameterType).Select(static type =>
            type.IsAssignableTo(typeof(SafeHandle)) ? "1" : !type.IsPrimitive || type == typeof(nint) ? "p" : Marshal.SizeOf(type) == 8 ? "1L" : "1");
        string call = $"{method.GetCustomAttribute<LibraryImportAttribute>()!.EntryPoint ?? method.Name}({string.Join(", ", arguments)})";
        return method.ReturnType == typeof(void) ? $"{call};" : $"{call}; _Static_assert(sizeof({call}) == {Marshal.SizeOf(method.ReturnType)}, \"\");";
    }
}
