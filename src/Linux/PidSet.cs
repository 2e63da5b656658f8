using System.Runtime.InteropServices;

namespace Patroni.Raft.Linux;

/// <summary>A set of process numbers in memory that is taken once: whoever fences must not need memory. What does not fit is not taken, and told.</summary>
internal sealed unsafe class PidSet : IDisposable
{
    private int* items;
    private int* slots;
    private readonly int capacity;

    /// <summary>Takes the memory.</summary>
    /// <param name="capacity">How many numbers fit; a power of two.</param>
    internal PidSet(int capacity)
    {
        this.capacity = capacity;
        items = (int*)NativeMemory.Alloc((nuint)capacity, sizeof(int));
        slots = (int*)NativeMemory.Alloc((nuint)capacity * 2, sizeof(int));
        // Written to at once, so that it is there and not only promised.
        new Span<int>(items, capacity).Clear();
        new Span<int>(slots, capacity * 2).Clear();
    }

    ~PidSet() => Free();

    /// <summary>How many there are.</summary>
    internal int Count { get; private set; }
    /// <summary>Whether there were more than fit.</summary>
    internal bool IsFull { get; private set; }

    /// <summary>
    /// Deals with those that are there when another does not fit: they are removed then, and make room. Null: what does not fit is not taken.
    /// </summary>
    internal Action? WhenFull { get; set; }

    /// <summary>In the order in which they came.</summary>
    internal int this[int index] => items[index];

    /// <summary>Adds one; false when it is there already, or does not fit.</summary>
    internal bool Add(int pid)
    {
        int slot = SlotOf(pid);
        if (slots[slot] == pid) return false;
        if (Count == capacity)
        {
            if (WhenFull is null)
            {
                IsFull = true;
                return false;
            }
            WhenFull();
            Clear();
            slot = SlotOf(pid);
        }
        slots[slot] = pid;
        items[Count++] = pid;
        return true;
    }

    /// <summary>Whether one is there.</summary>
    internal bool Contains(int pid) => slots[SlotOf(pid)] == pid;

    /// <summary>Removes all.</summary>
    internal void Clear()
    {
        if (Count > 0) new Span<int>(slots, capacity * 2).Clear();
        Count = 0;
        IsFull = false;
    }

    public void Dispose()
    {
        Free();
        GC.SuppressFinalize(this);
    }

    // At most half of the slots are taken, so that there is always a free one. No process has the number 0.
    private int SlotOf(int pid)
    {
        int slot = (int)((uint)pid * 2654435769u >> 8) & (capacity * 2 - 1);
        while (slots[slot] != 0 && slots[slot] != pid) slot = (slot + 1) & (capacity * 2 - 1);
        return slot;
    }

    private void Free()
    {
        NativeMemory.Free(items);
        NativeMemory.Free(slots);
        items = slots = null;
    }
}
