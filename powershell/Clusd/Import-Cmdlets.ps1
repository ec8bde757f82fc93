# Imports the cmdlets into a module. It compiles them once, and keeps them in the user's cache.
# The files are handled with .NET, because cmdlets would obey the -WhatIf of the importing script.

Set-StrictMode -Version 3.0
$ErrorActionPreference = 'Stop'
$VerbosePreference = 'SilentlyContinue'

# Reports whether only this user and root can change what a path leads to. A sticky directory above
# it, such as /tmp, may be writable by all.
function Test-PrivatePath([string] $Path, [switch] $Above, [int] $Links = 0) {
    if ($IsWindows) { return $true } # the cache is in the user's profile
    $item = Get-Item -LiteralPath $Path -Force -ErrorAction Ignore
    if (-not $item -or $Links -gt 16) { return $false }
    if ($item.UnixStat.UserId -ne 0 -and -not ($item.User -and $item.User -ceq [Environment]::UserName)) { return $false }
    $parent = [IO.Path]::GetDirectoryName($Path)
    if ($item.LinkTarget) {
        if (-not (Test-PrivatePath ([IO.Path]::GetFullPath($item.LinkTarget, $parent)) -Above:$Above -Links ($Links + 1))) { return $false }
    } elseif ($item.UnixFileMode -band [IO.UnixFileMode] 'GroupWrite, OtherWrite') {
        if (-not ($Above -and $item.UnixFileMode -band [IO.UnixFileMode]::StickyBit)) { return $false }
    }
    -not $parent -or (Test-PrivatePath $parent -Above -Links $Links)
}

# Creates a directory and its parents for this user alone, unless another user controls the place.
function New-PrivateDirectory([string] $Path, [switch] $Above) {
    if (-not [IO.Directory]::Exists($Path)) {
        if (-not (New-PrivateDirectory ([IO.Path]::GetDirectoryName($Path)) -Above)) { return $false }
        $null = $IsWindows ? [IO.Directory]::CreateDirectory($Path) : [IO.Directory]::CreateDirectory($Path, 'UserRead, UserWrite, UserExecute')
    }
    Test-PrivatePath $Path -Above:$Above
}

function Get-SourceHash([string[]] $Sources) {
    $hash = [Security.Cryptography.IncrementalHash]::CreateHash('SHA256')
    $hash.AppendData([Text.Encoding]::UTF8.GetBytes("$($PSVersionTable.PSVersion)"))
    foreach ($file in $Sources + $PSCommandPath) { $hash.AppendData([IO.File]::ReadAllBytes($file)) }
    [Convert]::ToHexString($hash.GetHashAndReset(), 0, 16)
}

# Lets a block write a file under another name, so that no other process sees half of it.
function Save-WholeFile([string] $Path, [scriptblock] $Write) {
    $directory = "$Path.$([IO.Path]::GetRandomFileName())"
    $null = [IO.Directory]::CreateDirectory($directory)
    try {
        $draft = [IO.Path]::Combine($directory, [IO.Path]::GetFileName($Path))
        & $Write $draft
        $stream = [IO.File]::OpenWrite($draft)
        try { $stream.Flush($true) } finally { $stream.Dispose() }
        if (-not $IsWindows) { [IO.File]::SetUnixFileMode($draft, 'UserRead, UserWrite') }
        [IO.File]::Move($draft, $Path, $true)
    } finally {
        [IO.Directory]::Delete($directory, $true)
    }
}

# Returns the assembly from the cache, or nothing if there is no safe place for one.
function Get-CachedAssembly([hashtable] $Compilation, [string] $Hash) {
    $root = $IsWindows ? $env:LOCALAPPDATA : $env:XDG_CACHE_HOME ? $env:XDG_CACHE_HOME : [IO.Path]::Combine("$HOME", '.cache')
    if (-not [IO.Path]::IsPathFullyQualified("$root")) { return }
    $directory = [IO.Path]::GetFullPath([IO.Path]::Combine($root, 'clusd', 'powershell', $Hash))
    if (-not (New-PrivateDirectory $directory)) { return }
    $path = [IO.Path]::Combine($directory, 'Clusd.Cmdlets.dll')
    if (-not (Test-PrivatePath $path) -or -not [IO.File]::Exists($path)) {
        # Add-Type cannot write to a path with brackets. With the escape, that is an IOException.
        Save-WholeFile $path { param([string] $draft) Add-Type @Compilation -OutputAssembly ([WildcardPattern]::Escape($draft)) }
    }
    try {
        [Reflection.Assembly]::LoadFrom($path)
    } catch [BadImageFormatException] {
        [IO.File]::Delete($path) # the next import compiles it again
    }
}

function Get-CmdletAssembly([string[]] $Sources, [string] $Hash) {
    # A later compiler may have new warnings. The tests compile with warnings as errors.
    $compilation = @{ LiteralPath = $Sources; CompilerOptions = '-nullable:annotations', '-optimize', '-warn:0' }
    $assembly = $null
    try {
        $assembly = Get-CachedAssembly $compilation $Hash
        if ($assembly -and -not [IO.File]::Exists(($help = "$($assembly.Location)-Help.xml"))) {
            Save-WholeFile $help { param([string] $draft) $assembly.GetType('Microsoft.FailoverClusters.PowerShell.HelpFile')::Save($draft) }
        }
    } catch [IO.IOException], [UnauthorizedAccessException] {
        Write-Debug "The cache cannot be written: $_"
    }
    $assembly ?? (Add-Type @compilation -PassThru)[0].Assembly
}

[string[]] $sources = [IO.Directory]::GetFiles($PSScriptRoot, '*.cs', [IO.SearchOption]::AllDirectories)
[Array]::Sort($sources, [StringComparer]::Ordinal)
$hash, $process = (Get-SourceHash $sources), [AppDomain]::CurrentDomain

# All runspaces of a process share one assembly, so that they accept each other's objects.
[Threading.Monitor]::Enter($process)
try {
    if (-not $process.GetData('Clusd')) {
        if ($other = 'Microsoft.FailoverClusters.PowerShell.Cluster' -as [type]) {
            Write-Warning ("Microsoft's cluster types are already loaded, from $($other.Assembly.GetName().Name). " +
                'Their names may not mean the types of Clusd. Use a separate PowerShell for each module.')
        }
        $process.SetData('Clusd', @{ Hash = $hash; Assembly = Get-CmdletAssembly $sources $hash })
    }
} finally {
    [Threading.Monitor]::Exit($process)
}
$loaded = $process.GetData('Clusd')
if ($loaded.Hash -ne $hash) { throw 'Another version of the module Clusd is loaded, and cannot be unloaded. Start PowerShell again.' }

# Scripts take this for the name of their node. Only Windows sets it.
$env:COMPUTERNAME ??= [Environment]::MachineName.ToUpperInvariant()

# With -Assembly, a second import of the same file would get no cmdlets.
if ($loaded.Assembly.Location) { Import-Module $loaded.Assembly.Location } else { Import-Module -Assembly $loaded.Assembly }
Export-ModuleMember -Cmdlet *
