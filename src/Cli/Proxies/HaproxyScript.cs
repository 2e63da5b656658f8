namespace Patroni.Raft.Cli.Proxies;

/// <summary>Renders the Lua script for the configuration of <see cref="HaproxyFiles"/>.</summary>
/// <param name="prefix">The beginning of all names.</param>
/// <param name="socket">The beginning of the addresses of the internal sockets.</param>
/// <param name="reserve">The connections that clients must leave for the checks and the status port.</param>
/// <param name="fallsBack">Whether clients of the replicas' port can wait for the primary.</param>
internal sealed class HaproxyScript(string prefix, string socket, int reserve, bool fallsBack)
{
    private string FallbackClients => fallsBack ? $" + txn.f:fe_conn(\"{prefix}-replicas\")" : "";

    public string Render() => string.Join("\n\n", Hold(), Admission(), Reload(), Cancel()) + "\n";

    private string Hold() => $$"""
        local function has_primary(fetches)
            return fetches:nbsrv("{{prefix}}-is-primary") == 1
        end

        -- Sends a line when there is a primary, or after 30 s.
        core.register_service("{{prefix}}-signal-primary", "tcp", function(applet)
            local deadline = core.now().sec + 30
            while not has_primary(applet.f) and core.now().sec < deadline do
                core.msleep(10)
            end
            applet:send("\n")
        end)

        -- Holds a new connection. The action does not sleep itself, because a busy HAProxy 2.6 can lose an action's timer.
        core.register_action("{{prefix}}-await-primary", { "tcp-req" }, function(txn)
            if has_primary(txn.f) then return end
            local socket = core.tcp()
            socket:settimeout(32)
            if socket:connect("{{socket}}-signal") then socket:receive() end
            socket:close()
        end)
        """;

    private string Admission() => $$"""
        -- The checks pass through frontends too, and would stop if clients took all of the process's connections.
        core.register_fetches("{{prefix}}-is-full", function(txn)
            local info = core.get_info()
            local needed = info.CurrConns
            if not has_primary(txn.f) then
                -- Each waiting client needs a second connection, which it may not have opened yet.
                local clients = txn.f:fe_conn("{{prefix}}-primary"){{FallbackClients}}
                needed = needed + math.max(0, clients - txn.f:fe_conn("{{prefix}}-signal"))
            end
            return needed > info.Maxconn - math.min({{reserve}}, info.Maxconn // 4)
        end)
        """;

    private string Reload() => $$"""
        -- For each port, the checks that decide when its sessions end.
        local session_checks = {
            ["{{prefix}}-primary"] = "{{prefix}}-not-replaced",
            ["{{prefix}}-replicas"] = "{{prefix}}-takes-readers",
        }

        local function is_up(backend, name)
            return core.backends[backend].servers[name]:get_stats().status:sub(1, 4) ~= "DOWN"
        end

        -- Sends one line with the servers that may keep their sessions.
        core.register_service("{{prefix}}-list-kept", "tcp", function(applet)
            local line = "kept "
            for port, checks in pairs(session_checks) do
                for name in pairs(core.backends[checks].servers) do
                    if is_up(checks, name) then line = line .. port .. "/" .. name .. " " end
                end
            end
            applet:send(line .. "end\n")
        end)

        local function follow_current_worker()
            local socket = core.tcp()
            socket:settimeout(2)
            local line = socket:connect("{{socket}}-kept") and socket:receive()
            socket:close()
            -- Without a complete answer, all sessions continue.
            if not line or not line:match("^kept .*end$") then return end
            for port in pairs(session_checks) do
                for name, server in pairs(core.backends[port].servers) do
                    if not line:find(" " .. port .. "/" .. name .. " ", 1, true) then server:shut_sess() end
                end
            end
        end

        -- After a reload, the former worker keeps its sessions but runs no checks. So it asks the current worker.
        core.register_task(function()
            while true do
                core.msleep(250)
                if core.get_info().Stopping == 1 then pcall(follow_current_worker) end
            end
        end)
        """;

    private string Cancel() => $$"""
        -- A cancel request has a connection of its own. Every server gets it, and only the one with that session acts.
        core.register_service("{{prefix}}-cancel", "tcp", function(applet)
            local header = applet:receive(4)
            local length = #header == 4 and string.unpack(">I4", header) or 0
            if length < 16 or length > 268 then return end
            local request = header .. applet:receive(length - 4)
            local sockets = {}
            for name, server in pairs(core.backends["{{prefix}}-replicas"].servers) do
                if is_up("{{prefix}}-is-replica", name) or is_up("{{prefix}}-is-primary", name) then
                    local socket = core.tcp()
                    socket:settimeout(2)
                    if socket:connect(server:get_addr()) then socket:send(request) end
                    table.insert(sockets, socket)
                end
            end
            -- The client sends its next query when this connection closes, so the servers must have finished.
            for _, socket in ipairs(sockets) do
                socket:receive()
                socket:close()
            end
        end)
        """;
}
