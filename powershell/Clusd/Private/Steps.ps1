# What all cmdlets share: which objects their parameters select, -WhatIf, and how they fail.
# A script block sees the variables of the function that runs it, so these have names that no
# parameter of a cmdlet has.

# Runs a block. A failure becomes an error of the cmdlet, which obeys -ErrorAction.
function Invoke-ClusdStep {
    param([Management.Automation.PSCmdlet] $Caller, [scriptblock] $Step, [object] $StepArgument)
    try {
        $stepOutput = @(& $Step $StepArgument)
    } catch {
        $Caller.WriteError([Management.Automation.ErrorRecord]::new($_.Exception, $_.FullyQualifiedErrorId, $_.CategoryInfo.Category, $StepArgument))
        return
    }
    $stepOutput
}

# Ends the cmdlet if it was given a parameter that cannot work. The values name the alternatives.
function Deny-ClusdParameter {
    param([Management.Automation.PSCmdlet] $Caller, [hashtable] $Alternatives)
    foreach ($key in $Alternatives.Keys) {
        $value = $Caller.MyInvocation.BoundParameters[$key]
        if ($null -eq $value -or ($value -is [switch] -and -not $value)) { continue }
        $Caller.ThrowTerminatingError((New-ClusdError "-$key does not work with clusd. $($Alternatives[$key])" NotImplemented))
    }
}

function Get-ClusdConnection {
    param([Management.Automation.PSCmdlet] $Caller)
    $bound = $Caller.MyInvocation.BoundParameters
    $piped = @($bound['InputObject'])[0]
    if ($piped -is [ClusterObject]) { return $piped.Connection }
    if ($piped -is [string]) { Assert-ClusdObject $piped }
    [string] $bound['Cluster']
}

function Assert-ClusdObject {
    param([psobject] $Object)
    if ($Object -isnot [ClusterObject]) { throw (New-ClusdError "The input '$Object' is no object of a cluster. Pipe the output of a Get-Cluster* cmdlet.") }
}

# Returns the objects that belong to another one, such as the resources of a group.
function Get-ClusdRelated {
    param([string] $Kind, [psobject] $Parent)
    Assert-ClusdObject $Parent
    $connection = $Parent.Connection
    switch -Regex ("$Kind of $($Parent.Kind)") {
        'of cluster$' { return Get-ClusdObject $Kind -Cluster $connection }
        '^(\w+) of \1$' { return Get-ClusdObject $Kind $Parent.Name $connection }
        '^node of (group|resource)$' { return Get-ClusdObject node (Get-ClusdObject $Parent.Kind $Parent.Name $connection).OwnerNode $connection }
        '^group of resource$' { return Get-ClusdObject group (Get-ClusdObject resource $Parent.Name $connection).OwnerGroup $connection }
        '^type of resource$' { return Get-ClusdObject type $Parent.ResourceType $connection }
        '^(group of node|resource of (node|group|type)|interface of (node|network))$' {
            $flag = $Kind -eq 'group' ? 'owner' : $Parent.Kind
            return ConvertTo-ClusdObject $Kind $connection @(Invoke-Clusctl $Kind, 'list', "--$flag=$Parent" -Cluster $connection)
        }
    }
    throw (New-ClusdError "The $($Parent.Kind) '$Parent' has no $Kind. Pipe the cluster, or give a name.")
}

# Keeps the objects that a name selects. An exact name wins over its meaning as a pattern.
function Select-ClusdName {
    param([object[]] $Objects, [string] $Pattern, [string] $Noun)
    $exact = foreach ($object in $Objects) { if ($Pattern.Equals($object.Name, 'OrdinalIgnoreCase')) { $object } }
    if ($exact) { return $exact }
    if (-not [WildcardPattern]::ContainsWildcardCharacters($Pattern)) { throw (New-ClusdError "There is no $Noun '$Pattern'. Omit the name to list all." ObjectNotFound) }
    foreach ($object in $Objects) { if ($object.Name -like $Pattern) { $object } }
}

# Is the body of a Get cmdlet with -Name, -InputObject and -Cluster.
function Find-ClusdObject {
    param([Management.Automation.PSCmdlet] $Caller, [string] $Kind)
    $bound = $Caller.MyInvocation.BoundParameters
    $find = {
        param([string] $pattern)
        $parent = $bound['InputObject'] ?? (New-ClusdObject cluster $bound['Cluster'])
        if ($pattern -and $parent -is [Cluster] -and $Kind -ne 'type' -and -not [WildcardPattern]::ContainsWildcardCharacters($pattern)) {
            return Get-ClusdObject $Kind $pattern $parent.Connection
        }
        $related = @(foreach ($one in $parent) { Get-ClusdRelated $Kind $one })
        if ($pattern) { Select-ClusdName $related $pattern $Kind } else { $related }
    }
    foreach ($wanted in $bound['Name'] ?? '') { Invoke-ClusdStep $Caller $find $wanted }
}

# Returns the objects that a cmdlet is to act on. Names are never patterns here, and no name never
# means all.
function Get-ClusdTarget {
    param([Management.Automation.PSCmdlet] $Caller, [string] $Kind, [string] $NameParameter = 'Name')
    $bound = $Caller.MyInvocation.BoundParameters
    $piped, $names = $bound['InputObject'], $bound[$NameParameter]
    if ($names -and ($null -eq $piped -or $piped -is [Cluster])) {
        foreach ($one in $names) { Invoke-ClusdStep $Caller { Get-ClusdObject $Kind $one (Get-ClusdConnection $Caller) } }
        return
    }
    Invoke-ClusdStep $Caller {
        if ($null -eq $piped -or $names) { throw (New-ClusdError "Either name the $Kind with -$NameParameter, or pipe it.") }
        foreach ($one in $piped) {
            if ($one -isnot $script:Classes[$Kind]) { throw (New-ClusdError "The input '$one' is no $Kind. Pipe a $Kind, or name it with -$NameParameter.") }
            $one
        }
    }
}

# Prints the forecast of a command of clusctl. A refusal is a warning, because an earlier step of a
# script may be missing under -WhatIf.
function Show-ClusdForecast {
    param([string[]] $Arguments, [string] $Connection)
    try {
        $text = Invoke-Clusctl (@('--dry-run=true') + $Arguments) -Cluster $Connection -Text
        foreach ($line in $text -split '\r?\n' -ne '' | Select-Object -Skip 1) { $Host.UI.WriteLine("  $line") } # the first names the command
    } catch {
        Write-Warning "This would fail: $($_.Exception.Message)"
    }
}

# Applies -WhatIf and -Confirm. With -Ask it also asks, unless -Force or -Confirm is given. All three
# show the forecast of the arguments of clusctl in -Forecast.
function Confirm-ClusdChange {
    param([Management.Automation.PSCmdlet] $Caller, [string] $Subject, [string] $Action, [switch] $Ask, [string[]] $Forecast, [string] $Connection)
    $bound = $Caller.MyInvocation.BoundParameters
    $asks = $Ask -and -not $bound['Force'] -and -not $bound.ContainsKey('Confirm')
    if ($Forecast -and -not $WhatIfPreference -and ($asks -or $ConfirmPreference -in 'Low', 'Medium')) { Show-ClusdForecast $Forecast $Connection }
    if (-not $Caller.ShouldProcess($Subject, $Action)) {
        if ($Forecast -and $WhatIfPreference) { Show-ClusdForecast $Forecast $Connection }
        return $false
    }
    -not $asks -or $Caller.ShouldContinue("$Action '$Subject'?", $Caller.MyInvocation.MyCommand.Name)
}

# Is the body of a cmdlet that changes each of its objects. Its forecast is that of
# "clusctl LIKE -- NAME LIKEOPERAND".
function Invoke-ClusdChange {
    param(
        [Management.Automation.PSCmdlet] $Caller, [string] $TargetKind, [string] $Action, [scriptblock] $Change,
        [string] $NameParameter = 'Name', [switch] $Ask, [string] $Like, [string[]] $LikeOperand = @()
    )
    foreach ($changed in @(Get-ClusdTarget $Caller $TargetKind $NameParameter)) {
        $dryRun = @(if ($Like) { -split $Like; '--'; $changed.Name; $LikeOperand })
        Invoke-ClusdStep $Caller {
            if (Confirm-ClusdChange $Caller $changed.Name $Action -Ask:$Ask -Forecast $dryRun -Connection $changed.Connection) { & $Change $changed }
        } $changed
    }
}

# Runs a verb of clusctl as -Wait says, and returns the object in its new state. Without -Wait there
# is no limit. If the limit passes, the object is returned while it is pending.
function Invoke-ClusdOperation {
    param([Management.Automation.PSCmdlet] $Caller, [psobject] $Object, [string] $Verb, [string[]] $Flags = @(), [string[]] $Operands = @())
    $seconds = $Caller.MyInvocation.BoundParameters['Wait'] ?? [int]::MaxValue
    if ($seconds -gt 0) { $Flags += "--wait-timeout=${seconds}s" }
    try {
        Invoke-ClusdVerb $Object $Verb $Flags $Operands
    } catch {
        if ($_.CategoryInfo.Category -ne 'OperationTimeout') { throw }
        Write-Warning $_.Exception.Message
    }
    $Object.Update()
    $Object
}

# Waits until none of the groups is pending.
function Wait-ClusdGroup {
    param([psobject[]] $Groups, [string] $Connection)
    $pending = [Collections.Generic.HashSet[string]]::new([string[]] @($Groups | ForEach-Object Name))
    while ($pending.Count) {
        $pending.IntersectWith([string[]] @(Get-ClusdObject group -Cluster $Connection | Where-Object State -eq Pending | ForEach-Object Name))
        if ($pending.Count) { Start-Sleep -Milliseconds 200 }
    }
}

function Start-ClusdObject {
    param([Management.Automation.PSCmdlet] $Caller, [psobject] $Object)
    if ($Caller.MyInvocation.BoundParameters['ChooseBestNode']) {
        $null = Invoke-ClusdRequest online-at-best @{ class = $Object.Kind; name = $Object.Name } $Object.Connection
        if ($Caller.MyInvocation.BoundParameters['Wait'] -eq 0) { $Object.Update(); return $Object }
    }
    Invoke-ClusdOperation $Caller $Object online # which also waits and reports a failure
}

# Returns a parameter that is not mandatory on Windows, although the cmdlet needs it.
function Get-ClusdRequired {
    param([Management.Automation.PSCmdlet] $Caller, [string] $Key)
    $Caller.MyInvocation.BoundParameters[$Key] ?? $(throw (New-ClusdError "-$Key is missing."))
}

# Returns the cluster that is piped or named.
function Get-ClusdCluster {
    param([Management.Automation.PSCmdlet] $Caller)
    $piped = $Caller.MyInvocation.BoundParameters['InputObject']
    if ($null -ne $piped -and $piped -isnot [Cluster]) { throw (New-ClusdError "The input '$piped' is no cluster. Pipe the output of Get-Cluster.") }
    Get-ClusdObject cluster -Cluster (Get-ClusdConnection $Caller)
}

# Returns the objects of a cmdlet for owners. Kinds maps its parameters to what they name.
function Get-ClusdOwned {
    param([Management.Automation.PSCmdlet] $Caller, [hashtable] $Kinds)
    $bound = $Caller.MyInvocation.BoundParameters
    $piped, $given = $bound['InputObject'], @($Kinds.Keys | Where-Object { $bound[$_] })
    if ($given.Count -eq 1 -and ($null -eq $piped -or $piped -is [Cluster])) {
        return Get-ClusdObject $Kinds[$given[0]] $bound[$given[0]] (Get-ClusdConnection $Caller)
    }
    $fitting = @($piped | Where-Object { $_ -is [ClusterObject] -and $_.Kind -in $Kinds.Values })
    if ($given -or $fitting.Count -ne @($piped).Count) {
        throw (New-ClusdError "Either give one of -$(($Kinds.Keys | Sort-Object) -join ', -'), or pipe such an object.")
    }
    $fitting
}
