using System.Globalization;

namespace Patroni.Raft.ChaosTests.Network;

/// <summary>A small filesystem of its own in memory, that can be filled up; where there is <see cref="Power"/>, a real one may lose its power too.</summary>
internal sealed class Disk
{
    private static int disks;
    private readonly int megabytes;
    private readonly string? name;

    public Disk(string directory, int megabytes, string mode = "700", bool power = false)
    {
        Path = directory;
        this.megabytes = megabytes;
        Directory.CreateDirectory(directory);
        if (power && Power.Exists)
        {
            int number = Interlocked.Increment(ref disks);
            name = string.Create(CultureInfo.InvariantCulture, $"disk{number}");
            Power.Ask("make", name, megabytes, directory);
            // All disks are made alike, so the data disk and the Raft disk of the first node stand for the others.
            if (number <= 2) Prove();
        }
        else Shell.Run("mount", "-t", "tmpfs", "-o", $"size={megabytes}m,mode={mode}", "tmpfs", directory);
    }

    public string Path { get; }

    /// <summary>The file that fills it.</summary>
    public string Ballast => System.IO.Path.Combine(Path, "ballast");

    /// <summary>Takes all the space that is left but this, and again what was freed meanwhile.</summary>
    public void Fill(int leaveMegabytes = 0)
    {
        const int Megabyte = 1024 * 1024;
        // Promised space takes none of the machine's memory. What is left then is written.
        long free = new DriveInfo(Path).AvailableFreeSpace - (leaveMegabytes * (long)Megabyte), has = File.Exists(Ballast) ? new FileInfo(Ballast).Length : 0;
        if (free > Megabyte) Shell.Can("fallocate", "-l", (has + free - Megabyte).ToString(CultureInfo.InvariantCulture), Ballast);
        if (leaveMegabytes > 0) return;
        using var file = new FileStream(Ballast, FileMode.OpenOrCreate, FileAccess.Write, FileShare.Read, 0);
        file.Seek(0, SeekOrigin.End);
        byte[] block = new byte[Megabyte];
        foreach (int size in new[] { block.Length, 4096 })
        {
            try
            {
                while (true) file.Write(block, 0, size);
            }
            catch (IOException)
            {
                // Full for this size.
            }
        }
    }

    public void Free() => File.Delete(Ballast);

    /// <summary>Nothing of it outlives a reboot.</summary>
    public void Empty()
    {
        foreach (string file in Directory.EnumerateFiles(Path)) File.Delete(file);
        foreach (string directory in Directory.EnumerateDirectories(Path)) Directory.Delete(directory, recursive: true);
    }

    /// <summary>What was not flushed is gone; false when this disk cannot lose its power. No process may use it.</summary>
    public bool LosePower()
    {
        if (name is null) return false;
        Power.Ask("fail", name, megabytes, Path);
        return true;
    }

    /// <summary>Leaves an empty, read-only mount point during an action. No process may use the disk before.</summary>
    public async Task WhileUnmountedAsync(Func<Task> action)
    {
        string aside = Directory.CreateDirectory(Path + ".aside").FullName;
        Shell.Run("mount", "--bind", Path, aside);
        Shell.Run("umount", Path);
        Shell.Run("chmod", "555", Path);
        try
        {
            await action();
        }
        finally
        {
            Shell.Run("mount", "--bind", aside, Path);
            Shell.Run("umount", aside);
        }
    }

    /// <summary>A disk that forgot too much, or nothing, would say nothing about the product.</summary>
    private void Prove()
    {
        string flushed = System.IO.Path.Combine(Path, "flushed"), cached = System.IO.Path.Combine(Path, "cached");
        using (var file = new FileStream(flushed, FileMode.CreateNew))
        {
            file.WriteByte(1);
            file.Flush(flushToDisk: true);
        }
        File.WriteAllText(cached, "1");
        LosePower();
        if (!File.Exists(flushed) || new FileInfo(flushed).Length != 1 || File.Exists(cached))
            throw new InvalidOperationException($"the disk {name} does not lose exactly what was not flushed");
        File.Delete(flushed);
    }

    /// <summary>Unmounts it; the files of a killed process may hold it for a moment, which a lazy unmount does not mind.</summary>
    public void Remove()
    {
        if (name is null) Shell.Can("umount", "--lazy", Path);
        else Power.Ask("drop", name, megabytes, Path);
    }
}
