// Package role builds roles: groups with addresses, a network name, disks and at most one main
// resource. The name needs one of the addresses, and the main resource needs the name and all disks.
package role

import (
	"cmp"
	"fmt"
	"slices"

	"clusd/internal/api/bulk"
	"clusd/internal/api/fileserver"
	"clusd/internal/api/names"
	"clusd/internal/frontend/exit"
	"clusd/internal/frontend/ops"
)

// Kind is the type of a role's group (CLUSGROUP_TYPE).
type Kind uint32

// The kinds of roles.
const (
	FileServer  Kind = fileserver.GroupType
	Application Kind = 107
	Service     Kind = 108
	Script      Kind = 109
	Server      Kind = 9999 // has no main resource
)

var kinds = map[Kind]struct {
	suffix   string // of the default name
	mainType string
	mainName string // a format for the role's name
	property string // gets Spec.Runs
}{
	FileServer:  {"FS", fileserver.Type, fileserver.ResourceName, ""},
	Application: {"GenApp", "Generic Application", "%s Application", "CommandLine"},
	Service:     {"GenSvc", "Generic Service", "%s Service", "ServiceName"},
	Script:      {"GenScr", "Generic Script", "%s Script", "ScriptFilepath"},
	Server:      {suffix: "Server"},
}

// Spec describes a new role.
type Spec struct {
	Kind        Kind
	Name        string // of the group; the default is made from the cluster's name
	NetworkName string // the default is Name
	DNSName     string // the default is NetworkName
	Runs        string // the command line, service or script

	Addresses       []string // ADDRESS or ADDRESS/PREFIX; the default is DHCP in each network for clients
	IgnoredNetworks []string // names or ADDRESS/PREFIX; they get no address from DHCP
	Disks           []string // resources of Available Storage; for a file server also replicated disks
	Checkpoints     []string // of the main resource
}

func (s *Spec) check() error {
	kind, known := kinds[s.Kind]
	switch {
	case !known:
		return exit.Usagef("there is no role with the group type %d", s.Kind)
	case kind.property != "" && s.Runs == "":
		return exit.Usagef("the role's %s is empty", kind.property)
	case kind.mainType == "" && len(s.Checkpoints) > 0:
		return exit.Usagef("this kind of role has no resource for checkpoints")
	}
	for _, path := range s.Checkpoints {
		if err := ops.CheckCheckpoint(path); err != nil {
			return err
		}
	}
	return nil
}

// resource is a resource to create.
type resource struct {
	name, kind string
	settings   []string // NAME=VALUE
	needsOneOf []string
}

func (r *resource) object(group string) bulk.Object {
	o := bulk.Object{Ref: bulk.Ref{Class: bulk.ClassResource, Name: r.name}, Type: r.kind, Group: group}
	if len(r.needsOneOf) > 0 {
		o.Dependencies = [][]string{r.needsOneOf}
	}
	return o
}

// resources returns the new resources of a role that has a name.
func (s *Spec) resources(subnets []subnet) ([]resource, error) {
	const maxNetBIOSName = 15
	list, err := s.addresses(subnets)
	if err != nil {
		return nil, err
	}
	host := resource{name: cmp.Or(s.NetworkName, s.Name), kind: "Network Name"}
	host.settings = []string{"DnsName=" + cmp.Or(s.DNSName, host.name)}
	if names.CheckHost(host.name, maxNetBIOSName) == nil { // otherwise the cluster derives it
		host.settings = append(host.settings, "Name="+host.name)
	}
	for _, address := range list {
		host.needsOneOf = append(host.needsOneOf, address.name)
	}
	kind := kinds[s.Kind]
	if kind.mainType == "" {
		return append(list, host), nil
	}
	main := resource{name: s.mainName(), kind: kind.mainType, needsOneOf: []string{host.name}}
	if kind.property != "" {
		main.settings = []string{kind.property + "=" + s.Runs}
	}
	return append(list, host, main), nil
}

func (s *Spec) mainName() string { return fmt.Sprintf(kinds[s.Kind].mainName, s.Name) }

// freeName returns the first name such as DEMOGenApp or DEMOGenApp1 that is not taken.
func freeName(cluster string, kind Kind, taken []string) string {
	stem := fmt.Sprintf("%.7s%s", cluster, kinds[kind].suffix) // leaves two digits of a NetBIOS name
	name := stem
	for i := 1; contains(taken, name); i++ {
		name = fmt.Sprint(stem, i)
	}
	return name
}

func contains(list []string, name string) bool {
	return slices.ContainsFunc(list, func(other string) bool { return names.Equal(name, other) })
}
