# Checks what the cmdlets for witnesses and disks ask of clusctl.
$env:CLUSCTL_PATH = "$PSScriptRoot/stores-clusctl"

# Runs a block. The changes that it makes, and then its error, must match a pattern.
function Expect([scriptblock] $Block, [string] $Pattern) {
    Set-Content $env:CHANGES @()
    $failure = try { $null = & $Block } catch { "error: $_" }
    $got = (@(Get-Content $env:CHANGES) + $failure -join '; ').Trim('; ')
    if ($got -cnotlike $Pattern) { throw "$Block`n got: $got`nwant: $Pattern" }
}

$user = [pscredential]::new('CORP\ann', (ConvertTo-SecureString 'pä $(x)' -AsPlainText))
$azure = @{ CloudWitness = $true; AccountName = 'shop'; AccessKey = 'a2V5' }
Expect { Set-ClusterQuorum -FileShareWitness \\files\q -Credential $user } 'quorum witness --share=\\files\q --account=CORP\ann --secret-file=- <pä $(x)'
Expect { Set-ClusterQuorum -FileShareWitness \\files\q } 'error: *needs -Credential*'
Expect { Set-ClusterQuorum @azure } 'quorum witness --cloud=https://shop.blob.core.windows.net --account=shop --secret-file=- <a2V5'
Expect { Set-ClusterQuorum @azure -Endpoint 's3://b?region=r' -AdjustTiming } 'quorum witness --cloud=s3://b?region=r --account=shop --secret-file=- --adjust-timing <a2V5'
Expect { Set-ClusterQuorum @azure -Endpoint 'https://shop.blob.example?sig=x' } 'error: *must not contain credentials*'
Expect { Set-ClusterQuorum @azure -AccountName other.example/ } 'error: *is no storage account*'
Expect { Set-ClusterQuorum @azure -NoWitness } 'error: Give one of*'
Expect { Set-ClusterQuorum @azure -WhatIf } ''
Expect { Get-Cluster other | Set-ClusterQuorum -DiskWitness PARTLABEL=q } '--host=other quorum witness --disk=PARTLABEL=q <'
Expect { Set-ClusterQuorum -NodeAndDiskMajority '--remove' } 'quorum witness -- --remove <'
Expect { Set-ClusterQuorum -DiskWitness '-' } 'error: *use -NoWitness*'
Expect { 'other' | Set-ClusterQuorum -DiskWitness Disk } 'error: *is no cluster*'
Expect { Set-ClusterQuorum -NoWitness } 'error: The witness is a machine*'

Expect { Get-ClusterAvailableDisk other | Where-Object Size -eq 5GB | Add-ClusterDisk } '--host=other disk add --output=name -- /dev/disk/by-id/wwn-1 <; --host=other *resource online *-- Cluster Disk 1 <'
Expect { Get-Cluster | Get-ClusterAvailableDisk | Add-ClusterDisk -WhatIf } ''
Expect { Get-ClusterSharedVolume | ForEach-Object { throw 'a volume' } } ''
Expect { Get-ClusterSharedVolumeState Data } 'error: clusd has no cluster shared volumes*'
Expect { Move-ClusterSharedVolume Data NODE2 } 'error: *Move-ClusterGroup*'
