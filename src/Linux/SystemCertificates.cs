using System.Diagnostics.CodeAnalysis;
using System.Reflection;

namespace Patroni.Raft.Linux;

/// <summary>
/// .NET parses all certificates of the system before it builds its first chain, even a chain to another CA, and again
/// every five minutes. That costs several times as much as the rest of a command, and managed TLS needs none of them.
/// </summary>
/// <remarks>
/// No API turns this off, and SSL_CERT_FILE cannot be taken back after a reload of the configuration. This class
/// therefore fills the runtime's private cache with empty lists, and clears the cache when the certificates are needed.
/// A missing call of <see cref="Include"/> can only make a verification fail.
/// </remarks>
public static class SystemCertificates
{
    private const string Library = "System.Security.Cryptography";
    private const string Provider = $"{Library}.X509Certificates.OpenSslCachedSystemStoreProvider, {Library}";
    private const string Stack = $"Microsoft.Win32.SafeHandles.SafeX509StackHandle, {Library}";

    /// <summary>Before this changes, check that the runtime still renews only a cache that it has filled itself.</summary>
    private const int ReviewedRuntime = 11;

    private static readonly Lock Changing = new();
    private static FieldInfo? emptiedCache;

    /// <summary>
    /// Builds chains without the system's certificates until <see cref="Include"/>. Call it before the first chain.
    /// With an unknown runtime, it does nothing.
    /// </summary>
    [DynamicDependency(DynamicallyAccessedMemberTypes.PublicConstructors, typeof(Tuple<,>))]
    [UnconditionalSuppressMessage("Trimming", "IL2072", Justification = "The dependency keeps the tuple's constructor.")]
    public static void Omit()
    {
        if (Environment.Version.Major != ReviewedRuntime
            || Type.GetType(Provider)?.GetField("s_nativeCollections", BindingFlags.NonPublic | BindingFlags.Static) is not { } cache
            || Type.GetType(Stack) is not { } stack) return;
        // A handle without a value is an empty list.
        object? empty = Activator.CreateInstance(stack);
        cache.SetValue(null, Activator.CreateInstance(cache.FieldType, empty, empty));
        emptiedCache = cache;
    }

    /// <summary>
    /// Lets all later chains use the system's certificates. Call it to trust the system's CAs, and for each certificate
    /// or CA file of the operator, whose intermediate certificates may be installed in the system only.
    /// </summary>
    public static void Include()
    {
        lock (Changing)
        {
            emptiedCache?.SetValue(null, null);
            emptiedCache = null;
        }
    }
}
