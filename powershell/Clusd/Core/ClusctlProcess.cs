namespace Microsoft.FailoverClusters.PowerShell;

/// A running "clusctl module serve", which answers each line with one line. It ends when PowerShell
/// does, because its standard input closes then.
internal sealed class ClusctlProcess : IDisposable
{
    const int MaxIdle = 8;
    static readonly List<ClusctlProcess> idle = [];

    readonly Process process;
    readonly string context;
    readonly ConcurrentQueue<string> progress = new(); // the lines of its standard error

    ClusctlProcess(string path, string context)
    {
        var utf8 = new UTF8Encoding(false);
        var start = new ProcessStartInfo(path, ["module", "serve"])
        {
            RedirectStandardInput = true, RedirectStandardOutput = true, RedirectStandardError = true,
            StandardInputEncoding = utf8, StandardOutputEncoding = utf8, StandardErrorEncoding = utf8,
        };
        try
        {
            process = Process.Start(start)!;
        }
        catch (System.ComponentModel.Win32Exception e)
        {
            throw new ClusterCmdletException($"clusctl does not start: {e.Message}", ErrorCategory.NotInstalled);
        }
        this.context = context;
        process.ErrorDataReceived += (_, line) => { if (line.Data != null) progress.Enqueue(line.Data); };
        process.BeginErrorReadLine();
    }

    /// Sends a line to an idle or a new process, and returns the answer. Each parallel call has a
    /// process of its own.
    public static JsonElement Ask(string request, Cmdlet? caller)
    {
        ClusctlProcess one = Take();
        try
        {
            JsonElement answer = one.Exchange(request, caller);
            Keep(one);
            return answer;
        }
        catch
        {
            one.Dispose();
            throw;
        }
    }

    static ClusctlProcess Take()
    {
        string path = FindProgram();
        // A script may change a variable such as CLUSCTL_HOST at any time.
        var variables = Environment.GetEnvironmentVariables().Cast<DictionaryEntry>().Select(v => $"{v.Key}={v.Value}");
        string context = string.Join('\0', variables.Append(path));
        lock (idle)
        {
            while (idle.Count > 0)
            {
                ClusctlProcess one = idle[^1];
                idle.RemoveAt(idle.Count - 1);
                if (one.context == context && !one.process.HasExited) return one;
                one.Dispose();
            }
        }
        return new ClusctlProcess(path, context);
    }

    static void Keep(ClusctlProcess one)
    {
        lock (idle)
        {
            if (idle.Count < MaxIdle) idle.Add(one); else one.Dispose();
        }
    }

    /// Searches PATH itself, because .NET would prefer a program in the current directory.
    static string FindProgram()
    {
        if (Environment.GetEnvironmentVariable("CLUSCTL_PATH") is { Length: > 0 } given) return given;
        string name = OperatingSystem.IsWindows() ? "clusctl.exe" : "clusctl";
        return (Environment.GetEnvironmentVariable("PATH") ?? "").Split(Path.PathSeparator, StringSplitOptions.RemoveEmptyEntries)
            .Select(directory => Path.Combine(directory, name)).FirstOrDefault(File.Exists)
            ?? throw new ClusterCmdletException("clusctl is not on PATH. Install it, or set CLUSCTL_PATH.", ErrorCategory.NotInstalled);
    }

    JsonElement Exchange(string request, Cmdlet? caller)
    {
        progress.Clear();
        try
        {
            process.StandardInput.WriteLine(request);
            Task<string?> answer = process.StandardOutput.ReadLineAsync();
            while (Task.WaitAny([answer], 100) < 0)
            {
                if (caller is { Stopping: true }) throw new PipelineStoppedException();
                while (progress.TryDequeue(out string? line)) caller?.WriteVerbose(line);
            }
            return JsonDocument.Parse(answer.GetAwaiter().GetResult() ?? "").RootElement;
        }
        catch (Exception e) when (e is IOException or JsonException)
        {
            process.WaitForExitAsync().Wait(1000); // for the rest of its standard error
            throw new ClusterCmdletException(
                $"clusctl has ended without an answer, or has another version than the module. {string.Join('\n', progress)}".TrimEnd(),
                ErrorCategory.ProtocolError);
        }
    }

    public void Dispose()
    {
        process.Kill(entireProcessTree: true);
        process.Dispose();
    }
}
