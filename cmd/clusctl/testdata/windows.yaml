# clusctl import is experimental. Review this file before you apply it.
# - cluster: key `Dependencies\d3` is left out: it is not recognized as a dependency of a resource
# - cluster: key `Networks` is left out (values: 0, sub-keys: 1)
# - cluster: key `Nodes` is left out (values: 0, sub-keys: 2)
# - cluster: key `ResourceTypes` is left out (values: 0, sub-keys: 1)
# - cluster: property ClusterLogLevel=5 is left out: set it with clusctl cluster set
# - cluster: value "ClusterName" is left out: it is not a property
# - group "Cluster Group": left out, because every cluster has its own core groups
# - group "WinShop": "9" in Contains is left out: no object has that ID
# - group "WinShop": its state online is left out: bring it online once it is offline in the other cluster
# - resource "Cluster Name": left out, because it is in the core group "Cluster Group"
# - resource "Stray": left out, because it is in no group
# - resource "WinShop App": check its dependencies: the layout of Windows' key Dependencies is not documented
# - resource "WinShop App": check property Blob: it is binary, and may be encrypted or specific to Windows
# - resource "WinShop App": checkpoint `SOFTWARE\Shop` is left out: Linux has no such registry key
# - resource "WinShop App": edit property CommandLine: it has a Windows path
# - resource "WinShop App": its dependency on "WinShop Queue" is left out with that resource
# - resource "WinShop App": key `CryptoSync` is left out (values: 1, sub-keys: 0)
# - resource "WinShop App": property Password is left out: it is probably encrypted with a key of the other cluster
# - resource "WinShop App": value "SeqNo" is left out: it is not a property
# - resource "WinShop Disk": edit it: on Linux it needs the property Device
# - resource "WinShop Disk": property DiskSignature is left out: it describes the resource on Windows
# - resource "WinShop IP": value "DhcpServer" is left out: it is read-only
# - resource "WinShop Queue": left out, because clusd cannot run its type "MSMQ"
groups:
- name: WinShop
  properties:
    Priority: "3000"
  preferredOwners:
  - NODE2
  - NODE1
  resources:
  - name: WinShop IP
    type: IP Address
    properties:
      Address:string: 192.0.2.80
      Network:string: Front
      SubnetMask:string: 255.255.255.0
    possibleOwners:
    - NODE1
  - name: WinShop App
    type: Generic Application
    properties:
      Blob:binary: "03"
      CommandLine:string: C:\Shop\shop.exe
      RestartThreshold: "3"
    dependsOn: "[WinShop IP] and [WinShop Disk]"
  - name: WinShop Disk
    type: Physical Disk
    dependsOn: "[WinShop IP]"
