# The assertions of all test scripts.
$ErrorActionPreference = 'Stop'

function Stop-Test($Message) {
    $caller = (Get-PSCallStack)[2]
    throw "$($caller.Location): $($caller.Position.Text)`n$Message"
}

# Compares as text. A list has spaces between its items.
function Assert-Same($Got, $Want) {
    if ("$Got" -ne "$Want") { Stop-Test "got '$Got', want '$Want'" }
}

function Assert-Like($Got, $Pattern) {
    if ("$Got" -notlike $Pattern) { Stop-Test "got '$Got', want '$Pattern'" }
}

function Assert-Failure([scriptblock] $Block, $Pattern) {
    $failure = try { $null = & $Block } catch { "$_" }
    if (-not $failure -or $failure -notlike $Pattern) { Stop-Test "got the error '$failure', want '$Pattern'" }
}

# Waits for something that a cmdlet only begins.
function Wait-Until([scriptblock] $Condition) {
    for ($end = [datetime]::UtcNow.AddMinutes(1); -not (& $Condition); Start-Sleep -Milliseconds 100) {
        if ([datetime]::UtcNow -gt $end) { Stop-Test 'this did not become true' }
    }
}

# Creates a group with applications that are offline, and returns the group.
function Add-TestGroup($Name, [string[]] $Resources, $Command = '/bin/sleep 86400') {
    $group = Add-ClusterGroup $Name
    foreach ($one in $Resources) { $group | Add-ClusterResource $one -Type 'Generic Application' | Set-ClusterParameter CommandLine $Command }
    $group
}
