package claims

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"clusd/internal/api/drbd"
	"clusd/internal/api/postgres"
)

// Resource is what the claims of a resource depend on.
type Resource struct {
	Type string
	// Properties holds the private properties by lower-case name. A number is decimal, and a list
	// has one item on each line.
	Properties map[string]string
	Unique     [][]string // of an agent: the sets of parameters that identify an instance
	Server     string     // of a File Share: the ID of the File Server that it depends on
	Clone      string     // of an instance: the name of its clone
}

func (r *Resource) text(name string) string { return strings.TrimSpace(r.Properties[name]) }

// rule derives the claims of a type from the named properties.
type rule struct {
	reads  string // separated by spaces
	claims func(r *Resource) []Claim
}

// TypeFileShare is the lower-case name of the type whose claim depends on Resource.Server.
const TypeFileShare = "file share"

// builtIn holds the rules of the built-in types, by lower-case name.
var builtIn = map[string]rule{
	"ip address":               {"address enabledhcp dhcpaddress", ofAddress},
	"ipv6 address":             {"address", ofAddress},
	"network name":             {"name dnsname aliases dnszone", ofName},
	"distributed network name": {"name dnsname aliases dnszone", ofName},
	"physical disk":            {"device mountpoint mountoptions filesystem", ofDisk},
	"storage pool":             {"devices volumegroup mountpoint mountoptions", ofPool},
	"virtual machine":          {"domain uri configfile", ofGuest},
	TypeFileShare:              {"sharename", ofShare},
	"nfs share": {"path clients", func(r *Resource) []Claim {
		return exports(r.text("path"), r.text("clients"))
	}},
	"postgresql":      {"port datadirectory adopt", ofDatabase},
	"replicated disk": {"devices port minor", ofReplicatedDisk},
	"container":       {"name", func(r *Resource) []Claim { return container("podman", r.text("name")) }},
	"generic service": {"servicename units", ofService},
}

// Applies reports whether resources of a type can have claims.
func Applies(kind string) bool {
	kind = strings.ToLower(kind)
	return builtIn[kind].claims != nil || strings.HasPrefix(kind, agentPrefix)
}

// Reads reports whether a private property can affect the claims of a type.
func Reads(kind, property string) bool {
	kind = strings.ToLower(kind)
	return strings.HasPrefix(kind, agentPrefix) || slices.Contains(strings.Fields(builtIn[kind].reads), strings.ToLower(property))
}

// Of returns the claims of a resource. An unset or invalid property claims nothing.
func Of(r Resource) []Claim {
	kind := strings.ToLower(r.Type)
	if strings.HasPrefix(kind, agentPrefix) {
		return ofAgent(kind, &r)
	}
	if of := builtIn[kind].claims; of != nil {
		return of(&r)
	}
	return nil
}

// OfNode returns the claims of a node. own are the addresses at which the other nodes reach it, and
// reported those of its interfaces.
func OfNode(name string, own, reported []string) []Claim {
	list := hostName(name, "")
	for _, a := range own {
		list = append(list, address(a)...)
	}
	for _, a := range reported {
		list = append(list, with(Reported, address(a))...)
	}
	return list
}

func ofAddress(r *Resource) []Claim {
	if r.text("enabledhcp") == "1" { // Address is only a preference
		return with(Leased, address(r.text("dhcpaddress")))
	}
	return address(r.text("address"))
}

func ofName(r *Resource) []Claim {
	zone := r.text("dnszone")
	list := hostName(r.text("name"), zone)
	if !strings.EqualFold(r.text("name"), r.text("dnsname")) {
		list = append(list, hostName(r.text("dnsname"), zone)...)
	}
	for _, alias := range strings.FieldsFunc(r.text("aliases"), func(c rune) bool { return strings.ContainsRune(",; \t", c) }) {
		list = append(list, fluid(hostName(alias, zone))...)
	}
	return list
}

func ofDisk(r *Resource) []Claim {
	if r.text("mountpoint") == "" { // the disk is only monitored
		return nil
	}
	return append(disk(r.text("device"), r.text("filesystem"), r.text("mountoptions")), mountPoint(r.text("mountpoint"))...)
}

func ofPool(r *Resource) (list []Claim) {
	for device := range strings.Lines(r.text("devices")) { // btrfs can release a device while it is online
		list = append(list, fluid(disk(strings.TrimSpace(device), "", r.text("mountoptions")))...)
	}
	return slices.Concat(list, volumeGroup(r.text("volumegroup"), false), mountPoint(r.text("mountpoint")))
}

func ofGuest(r *Resource) []Claim {
	list := guestFile(r.text("configfile"))
	if domain := r.text("domain"); domain != "" {
		key := "guest " + domain + " " + cmp.Or(r.text("uri"), "qemu:///system")
		list = slices.Insert(list, 0, Claim{Key: key, Text: "the guest " + domain, Reach: Storage})
	}
	return list
}

// ofDatabase returns the claims of an instance of PostgreSQL. A directory to adopt is on one node.
func ofDatabase(r *Resource) []Claim {
	port, dir := cmp.Or(r.text("port"), strconv.Itoa(postgres.DefaultPort)), r.text("datadirectory")
	if dir == "" && r.Clone != "" {
		dir = postgres.DefaultDirectory(r.Clone)
	}
	list := append(tcpPort(port), file("data directory", dir, Node)...)
	if node, adopted, err := postgres.ParseAdopt(r.text("adopt")); err == nil {
		list = append(list, file("data directory", adopted, Node)...)
		list[len(list)-1].Realm = strings.ToLower(node)
	}
	return list
}

// ofReplicatedDisk returns the claims of an instance, which follows a change of them while it runs.
func ofReplicatedDisk(r *Resource) []Claim {
	list := tcpPort(r.text("port"))
	if minor := r.text("minor"); minor != "" { // its key is not that of the device, which a Physical Disk claims
		list = append(list, Claim{Key: "DRBD minor " + minor, Text: "the device /dev/drbd" + minor, Reach: Node})
	}
	for line := range strings.SplitSeq(r.text("devices"), "\n") {
		if p, err := drbd.ParsePlacement(line); err == nil {
			list = append(list, Claim{Key: Device(p.Device), Text: "the disk " + p.Device, Realm: strings.ToLower(p.Node), Reach: Node})
		}
	}
	return fluid(list)
}

// ofService returns the claims of the unit's typed name and of its real name. Its parts are not
// claimed, because a unit that becomes a resource is no part any more.
func ofService(r *Resource) []Claim {
	list, units := service(r.text("servicename")), strings.Fields(r.text("units"))
	if list == nil || len(units) == 0 {
		return list
	}
	if known := fluid(with(Observed, service(units[0])))[0]; known.Key != list[0].Key {
		list = append(list, known)
	}
	return list
}

// ofShare returns an implied claim, because clients set the dependency on the server last.
func ofShare(r *Resource) []Claim {
	name := r.text("sharename")
	if name == "" {
		return nil
	}
	return []Claim{{Key: "share " + strings.ToLower(name+" "+r.Server), Text: "the share " + name, Reach: Node, Tenure: Implied}}
}

// with sets the tenure of claims.
func with(tenure Tenure, list []Claim) []Claim {
	for i := range list {
		list[i].Tenure = tenure
	}
	return list
}

// fluid marks claims that a running resource can give up.
func fluid(list []Claim) []Claim {
	for i := range list {
		list[i].Fluid = true
	}
	return list
}
