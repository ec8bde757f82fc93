class ClusterQuorumSettings {
    [psobject] $Cluster
    [psobject] $QuorumResource
    [string] $QuorumType = 'Majority' # of the nodes, and of the witness if there is one
}

# Returns the settings, and warns of what is wrong with the witness.
function Get-ClusdQuorum {
    param([psobject] $Owner)
    $votes = Invoke-Clusctl 'quorum' -Cluster $Owner.Connection
    $store = $votes.PSObject.Properties['store']?.Value
    if ($store) {
        if ($store.PSObject.Properties['problem']) { Write-Warning "The witness has failed: $($store.problem)" }
        foreach ($flaw in $store.PSObject.Properties['flaws']?.Value) { Write-Warning "The witness has a flaw: $($flaw.cause); $($flaw.remedy)" }
    }
    [ClusterQuorumSettings] @{
        Cluster        = $Owner
        QuorumResource = New-ClusdObject resource $Owner.Connection $votes.PSObject.Properties['witness']?.Value
    }
}

# Returns the URL of a cloud witness. The key goes to its host, so each part must be what it claims.
function Get-ClusdCloudUrl {
    param([string] $AccountName, [string] $Endpoint)
    if ($Endpoint -match '@' -or $Endpoint -match '^http.*\?') { throw (New-ClusdError '-Endpoint must not contain credentials. Give them with -AccessKey.') }
    if ($Endpoint -match '^(https?|s3)://') { return $Endpoint }
    if ($AccountName -notmatch '^[a-z0-9]+\z') { throw (New-ClusdError "-AccountName '$AccountName' is no storage account. Give its name, which has only letters and digits.") }
    if ($Endpoint -notmatch '^[a-z0-9.-]+\z') { throw (New-ClusdError "-Endpoint '$Endpoint' is neither a domain nor a URL. Give one such as core.windows.net.") }
    "https://$AccountName.blob.$Endpoint"
}

# Returns the Arguments of "clusctl quorum witness", the Secret for its standard input, and the
# Action for -WhatIf.
function Get-ClusdWitnessChange {
    param([hashtable] $Given)
    $kinds = @('NoWitness', 'FileShareWitness', 'DiskWitness', 'CloudWitness').Where({ $Given[$_] })
    if ($kinds.Count -ne 1) { throw (New-ClusdError 'Give one of -NoWitness, -FileShareWitness, -DiskWitness and -CloudWitness.') }
    $needs = @{ Credential = 'FileShareWitness'; AccountName = 'CloudWitness'; AccessKey = 'CloudWitness'; Endpoint = 'CloudWitness' }
    foreach ($key in $needs.Keys) {
        if ($Given[$key] -and -not $Given[$needs[$key]]) { throw (New-ClusdError "-$key belongs to -$($needs[$key]). Omit it.") }
    }
    $store, $account, $secret = $Given[$kinds[0]], '', ''
    switch ($kinds[0]) {
        NoWitness { return @{ Arguments = @('--remove'); Secret = ''; Action = 'Remove the witness and its resource' } }
        DiskWitness {
            if ($store -eq '-') { throw (New-ClusdError "There is no disk '-'. To remove the witness, use -NoWitness.") }
            $arguments = $store -cmatch '^(/dev/|PARTUUID=|PARTLABEL=)' ? @("--disk=$store") : @('--', $store)
        }
        FileShareWitness {
            $arguments = @("--share=$store")
            if ($Given['Credential']) {
                $account, $secret = $Given.Credential.UserName, $Given.Credential.GetNetworkCredential().Password
            } elseif ($store -match '^[\\/]{2}') {
                throw (New-ClusdError "The share $store needs -Credential, because clusd does not log on as the cluster's computer account.")
            }
        }
        CloudWitness {
            $account, $secret = $Given['AccountName'], $Given['AccessKey']
            if (-not $account -or -not $secret) { throw (New-ClusdError '-CloudWitness needs -AccountName and -AccessKey.') }
            $store = Get-ClusdCloudUrl $account ($Given['Endpoint'] ?? 'core.windows.net')
            $arguments = @("--cloud=$store")
        }
    }
    if ($account) { $arguments += "--account=$account", '--secret-file=-' }
    if ($Given['AdjustTiming'] -and $arguments[0] -ne '--') { $arguments += '--adjust-timing' }
    @{ Arguments = $arguments; Secret = $secret; Action = "Make $store the witness" }
}

function Get-ClusterQuorum {
    <#
    .SYNOPSIS
    Gets the witness of a cluster.
    .DESCRIPTION
    QuorumResource is the share, disk or cloud witness. It is empty without one, and for a witness
    machine, which is no resource. "clusctl quorum" shows all votes.
    .PARAMETER Cluster
    The name or address of the cluster or of a node. The default is the cluster that clusctl uses.
    .PARAMETER InputObject
    The cluster.
    .EXAMPLE
    (Get-ClusterQuorum).QuorumResource | Get-ClusterParameter
    #>
    [CmdletBinding(PositionalBinding = $false)]
    [OutputType('ClusterQuorumSettings')]
    param(
        [Parameter(Position = 0)] [string] $Cluster,
        [Parameter(ValueFromPipeline)] [ValidateNotNull()] [psobject] $InputObject
    )
    process { Invoke-ClusdStep $PSCmdlet { Get-ClusdQuorum (Get-ClusdCluster $PSCmdlet) } }
}

function Set-ClusterQuorum {
    <#
    .SYNOPSIS
    Sets or removes the witness of a cluster.
    .DESCRIPTION
    Every node that is up tests the new witness first. If one cannot use it, the present witness
    stays. Passwords and keys reach clusctl on its standard input.
    .PARAMETER NoWitness
    Removes the witness, and deletes its resource and its credentials.
    .PARAMETER FileShareWitness
    \\SERVER\SHARE, or a directory on a share that every node has mounted.
    .PARAMETER Credential
    The user and the password for \\SERVER\SHARE.
    .PARAMETER DiskWitness
    A shared device without a file system, such as /dev/disk/by-id/wwn-0x5000c500a1b2c3d4, or the
    name of an online Physical Disk resource for one.
    .PARAMETER CloudWitness
    Uses a blob in Azure or an object in S3.
    .PARAMETER AccountName
    The storage account, or the ID of the S3 access key.
    .PARAMETER AccessKey
    The key of the account, a shared access signature, or the secret key for S3.
    .PARAMETER Endpoint
    The domain of the Azure cloud, by default core.windows.net, or a URL for "clusctl quorum witness --cloud".
    .PARAMETER AdjustTiming
    Raises SameSubnetThreshold if the witness is too slow for the lease.
    .PARAMETER DiskOnly
    Does not work with clusd. Use -DiskWitness.
    .PARAMETER InputObject
    The cluster.
    .PARAMETER Cluster
    The name or address of the cluster or of a node. The default is the cluster that clusctl uses.
    .EXAMPLE
    Set-ClusterQuorum -FileShareWitness \\files\quorum -Credential (Get-Credential clus1)
    .EXAMPLE
    Set-ClusterQuorum -CloudWitness -AccountName shopquorum -AccessKey (Get-Content ./key)
    #>
    [CmdletBinding(PositionalBinding = $false, SupportsShouldProcess)]
    [OutputType('ClusterQuorumSettings')]
    param(
        [Alias('NodeMajority')] [switch] $NoWitness,
        [Alias('NodeAndFileShareMajority')] [ValidateNotNullOrEmpty()] [string] $FileShareWitness,
        [ValidateNotNull()] [pscredential] $Credential,
        [Alias('NodeAndDiskMajority')] [ValidateNotNullOrEmpty()] [string] $DiskWitness,
        [switch] $CloudWitness,
        [ValidateNotNullOrEmpty()] [string] $AccountName,
        [ValidateNotNullOrEmpty()] [string] $AccessKey,
        [ValidateNotNullOrEmpty()] [string] $Endpoint,
        [switch] $AdjustTiming,
        [string] $DiskOnly,
        [Parameter(ValueFromPipeline)] [ValidateNotNull()] [psobject] $InputObject,
        [string] $Cluster
    )
    begin { Deny-ClusdParameter $PSCmdlet @{ DiskOnly = 'A disk never has the only vote. Use -DiskWitness.' } }
    process {
        $given = [hashtable]::new($PSBoundParameters, [StringComparer]::OrdinalIgnoreCase)
        Invoke-ClusdStep $PSCmdlet {
            $change = Get-ClusdWitnessChange $given
            $owner = Get-ClusdCluster $PSCmdlet
            if ($NoWitness) {
                $votes = Invoke-Clusctl 'quorum' -Cluster $owner.Connection
                if ($votes.mode -ne 'majority of nodes' -and -not $votes.PSObject.Properties['witness']) {
                    throw (New-ClusdError 'The witness is a machine, not a resource. Run "clusd evict NAME" on a node.' InvalidOperation)
                }
            }
            if (-not (Confirm-ClusdChange $PSCmdlet $owner.Name $change.Action)) { return }
            Invoke-Clusctl (@('quorum', 'witness') + $change.Arguments) -Cluster $owner.Connection -InputText $change.Secret -Text | Write-Verbose
            Get-ClusdQuorum $owner
        }
    }
}
