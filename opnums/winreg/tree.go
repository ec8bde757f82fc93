package winreg

import (
	"encoding/binary"
	"fmt"
	"slices"
	"strings"

	"clusd/clusdb/schema"
	"clusd/opnums/proplist"
)

// Node holds the facts that the registry shows.
type Node struct {
	Name, Cluster string
	Version       schema.Version
	Version2      bool // ClusAPI 2.0 is offered
}

// The types of values ([MS-RRP] 3.1.1.5).
const (
	typeText  = 1 // REG_SZ
	typeDword = 4 // REG_DWORD
)

type key struct {
	name, path string
	subkeys    []*key
	values     []value
}

type value struct {
	name string
	kind uint32
	data []byte
}

func text(name, s string) value { return value{name, typeText, proplist.AppendText(nil, s)} }

func dword(name string, n uint32) value {
	return value{name, typeDword, binary.LittleEndian.AppendUint32(nil, n)}
}

// newTree returns HKEY_LOCAL_MACHINE. No source says which key Failover Cluster Manager opens, so it
// has the keys by which programs commonly identify a server and its cluster.
func newTree(n Node) *key {
	const (
		windows  = `SOFTWARE\Microsoft\Windows NT\CurrentVersion`
		control  = `SYSTEM\CurrentControlSet\Control`
		services = `SYSTEM\CurrentControlSet\Services`
	)
	root, build := &key{}, fmt.Sprint(n.Version.Build)
	root.add(`Cluster`, text("ClusterName", n.Cluster))
	root.add(windows, text("CurrentVersion", "6.3"), // as in every Windows since Server 2012 R2
		dword("CurrentMajorVersionNumber", n.Version.Major), dword("CurrentMinorVersionNumber", n.Version.Minor),
		text("CurrentBuild", build), text("CurrentBuildNumber", build), text("InstallationType", "Server"), text("ProductName", "clusd"))
	if n.Version2 { // a server of only version 3 must not have the value ([MS-CMRP] 3.1.3.1)
		const configured = 2
		root.add(windows+`\Cluster Server`, dword("ClusterInstallationState", configured))
	}
	root.add(control+`\ComputerName\ActiveComputerName`, text("ComputerName", n.Name))
	root.add(control+`\ComputerName\ComputerName`, text("ComputerName", n.Name))
	root.add(control+`\ProductOptions`, text("ProductType", "ServerNT"))
	root.add(control + `\SecurePipeServers\winreg`)
	const ownProcess, autoStart = 0x10, 2
	root.add(services+`\ClusSvc`, text("DisplayName", "Cluster Service"), dword("Start", autoStart), dword("Type", ownProcess))
	root.add(services+`\ClusSvc\Parameters`, text("ClusterName", n.Cluster))
	root.add(services+`\Tcpip\Parameters`, text("Hostname", n.Name))
	return root
}

// add creates the key at path with its parents, and adds values to it.
func (k *key) add(path string, values ...value) {
	for name := range strings.SplitSeq(path, `\`) {
		sub := k.find(name)
		if sub == nil {
			sub = &key{name: name, path: k.below(name)}
			k.subkeys = append(k.subkeys, sub)
		}
		k = sub
	}
	k.values = append(k.values, values...)
}

// below returns the full path of a path that is relative to k.
func (k *key) below(path string) string { return strings.TrimPrefix(k.path+`\`+path, `\`) }

// find returns the key at a relative path, or nil. It ignores case.
func (k *key) find(path string) *key {
	for name := range strings.FieldsFuncSeq(path, func(r rune) bool { return r == '\\' }) {
		i := slices.IndexFunc(k.subkeys, func(sub *key) bool { return strings.EqualFold(sub.name, name) })
		if i < 0 {
			return nil
		}
		k = k.subkeys[i]
	}
	return k
}
