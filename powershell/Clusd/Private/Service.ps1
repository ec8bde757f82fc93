# Starts and stops the cluster service of nodes.

# Returns the addresses of all other nodes, as a value for -Cluster.
function Get-ClusdOtherHost {
    param([psobject] $Node)
    (Invoke-Clusctl 'interface', 'list' -Cluster $Node.Connection | Where-Object node -NE $Node.Name | ForEach-Object { $_.address }) -join ','
}

function Invoke-ClusdService {
    param([psobject] $Node, [string] $Operation, [string[]] $Options = @())
    $hosts = @(Invoke-Clusctl 'interface', 'list', "--node=$Node" -Cluster $Node.Connection | ForEach-Object { $_.address } | Where-Object { $_ })
    if (-not $hosts) { throw (New-ClusdError "The cluster knows no address of '$Node'. Use systemctl on that node." InvalidOperation) }
    $null = Invoke-ClusdRequest $Operation @{ class = 'cluster'; hosts = $hosts; options = $Options } $Node.Connection
}

# Updates an object until a condition holds, also while no node answers. It returns false if the
# time has passed.
function Wait-ClusdObject {
    param([psobject] $Object, [int] $Seconds, [scriptblock] $Condition)
    $clock = [Diagnostics.Stopwatch]::StartNew()
    while ($true) {
        try {
            $Object.Row = (Get-ClusdObject $Object.Kind $Object.Row.PSObject.Properties['name']?.Value $Object.Connection).Row
            if (& $Condition) { return $true }
        } catch {
            if ($_.CategoryInfo.Category -notin 'ConnectionError', 'InvalidOperation') { throw }
            Write-Verbose $_.Exception.Message
        }
        if ($clock.Elapsed.TotalSeconds -ge $Seconds) { return $false }
        Start-Sleep -Milliseconds 500
    }
}

# Waits for one of the states as -Wait says, and returns the node. It asks the hosts in Observers.
function Wait-ClusdNode {
    param([Management.Automation.PSCmdlet] $Caller, [psobject] $Node, [string[]] $States, [string] $Observers)
    $limit = $Caller.MyInvocation.BoundParameters['Wait'] ?? 120
    $seen = New-ClusdObject node $Observers $Node.Name
    $arrived = Wait-ClusdObject $seen $limit { "$($seen.State)" -in $States }
    if (-not $arrived -and $limit -gt 0) {
        throw (New-ClusdError "'$Node' is not $($States[0]) after $limit s. See journalctl -u clusd on that node." OperationTimeout)
    }
    $Node.Row = $seen.Row
    $Node
}
