# Runs clusctl. No shell takes part, so each argument arrives as it is.

# The name that Get-Cluster last saw for the cluster that is used without -Cluster.
$script:DefaultClusterName = ''

function New-ClusdError {
    param([string] $Message, [Management.Automation.ErrorCategory] $Category = 'InvalidArgument', [int] $Win32 = 0)
    $exception = if ($Win32) { [ComponentModel.Win32Exception]::new($Win32, $Message) } else { [InvalidOperationException]::new($Message) }
    [Management.Automation.ErrorRecord]::new($exception, "Clusd$Category", $Category, $null)
}

function Get-ClusctlPath {
    if ($env:CLUSCTL_PATH) { return $env:CLUSCTL_PATH }
    $command = $ExecutionContext.InvokeCommand.GetCommand('clusctl', 'Application')
    if (-not $command) { throw (New-ClusdError 'clusctl is not on PATH. Install it, or set CLUSCTL_PATH.' NotInstalled) }
    $command.Source
}

# Runs a program to its end, and returns its ExitCode, Output and Errors.
function Invoke-ClusdProgram {
    param([string] $Path, [string[]] $Arguments, [string] $InputText)
    $start = [Diagnostics.ProcessStartInfo]::new($Path)
    foreach ($argument in $Arguments) {
        if ($argument.Contains([char] 0)) { throw (New-ClusdError 'A name or value contains a NUL character. Remove it.') }
        $start.ArgumentList.Add($argument)
    }
    $start.RedirectStandardInput = $start.RedirectStandardOutput = $start.RedirectStandardError = $true
    $start.StandardInputEncoding = $start.StandardOutputEncoding = $start.StandardErrorEncoding = [Text.UTF8Encoding]::new($false)
    $start.Environment['CLUSCTL_JSON_ERRORS'] = '1'
    $process = [Diagnostics.Process]::Start($start)
    try {
        $output, $errors = $process.StandardOutput.ReadToEndAsync(), $process.StandardError.ReadToEndAsync()
        try {
            $process.StandardInput.Write($InputText)
            $process.StandardInput.Close()
        } catch [IO.IOException] {
            Write-Debug "$Path ended before it read its input." # its exit code tells why
        }
        while (-not $process.WaitForExit(200)) { } # Ctrl-C takes effect between the calls
        [pscustomobject] @{ ExitCode = $process.ExitCode; Output = $output.Result; Errors = $errors.Result }
    } finally {
        if (-not $process.HasExited) { $process.Kill() }
        $process.Dispose()
    }
}

# Returns the value for --host, or nothing for the default cluster. Scripts pass the name that
# Get-Cluster returned, which DNS may not know.
function Resolve-ClusdHost {
    param([string] $Cluster)
    if ($Cluster -in '', '.') { return }
    if ($Cluster -eq $script:DefaultClusterName -and (Invoke-ClusdRequest get @{ class = 'cluster' }).name -eq $Cluster) { return }
    $Cluster
}

# Runs clusctl, and returns its parsed output, or with -Text its text. Put -- before names.
function Invoke-Clusctl {
    param([string[]] $Arguments, [string] $Cluster, [string] $InputText, [switch] $Text, [int[]] $AllowExitCode = @())
    $flags = @(
        Resolve-ClusdHost $Cluster | ForEach-Object { "--host=$_" }
        if (-not $Text) { '-o', 'json' }
    )
    $result = Invoke-ClusdProgram (Get-ClusctlPath) ($flags + $Arguments) $InputText
    if ($result.ExitCode -ne 0 -and $result.ExitCode -notin $AllowExitCode) { throw (ConvertTo-ClusdError $result) }
    foreach ($line in $result.Errors -split '\r?\n' -ne '') {
        if ($line.StartsWith('clusctl: ') -and $result.ExitCode -eq 0) { Write-Warning ($line -replace '^clusctl: (warning: )?') } else { Write-Verbose $line }
    }
    if ($Text) { return $result.Output }
    if ($result.Output) { ConvertFrom-Json -InputObject $result.Output -DateKind String }
}

# Makes the error for a failed clusctl. Its TargetObject has the ExitCode and the Output.
function ConvertTo-ClusdError {
    param([psobject] $Result)
    $message, $win32 = ($Result.Errors.Trim() -replace '^clusctl: '), 0
    $last = ($message -split '\r?\n')[-1]
    if ($last.StartsWith('{"error":')) {
        $details = (ConvertFrom-Json $last -AsHashtable -DateKind String).error
        $message, $win32 = $details['message'], $details['win32']
    }
    if (-not $message) { $message = "clusctl ended with the exit code $($Result.ExitCode)." }
    $categories = @{ 2 = 'InvalidArgument'; 3 = 'PermissionDenied'; 4 = 'ObjectNotFound'; 5 = 'ConnectionError'; 7 = 'OperationTimeout' }
    $category = $categories[$Result.ExitCode] ?? 'InvalidOperation'
    [Management.Automation.ErrorRecord]::new((New-ClusdError $message $category $win32).Exception, "Clusd$category", $category, $Result)
}

# Sends a request to "clusctl module" on its standard input.
function Invoke-ClusdRequest {
    param([string] $Operation, [hashtable] $Request, [string] $Cluster)
    Invoke-Clusctl 'module', $Operation -Cluster $Cluster -InputText (ConvertTo-Json $Request -Depth 8 -Compress)
}

# Runs "clusctl KIND VERB FLAGS -- NAME OPERANDS" for an object.
function Invoke-ClusdVerb {
    param([psobject] $Object, [string] $Verb, [string[]] $Flags = @(), [string[]] $Operands = @())
    $null = Invoke-Clusctl (@($Object.Kind, $Verb) + $Flags + '--' + $Object.Name + $Operands) -Cluster $Object.Connection
}
