package claims

import (
	"crypto/sha256"
	"fmt"
	"net/netip"
	"path"
	"slices"
	"strings"
)

// The prefixes of the types of all OCF agents, and of those in the package resource-agents.
const (
	agentPrefix     = "ocf:"
	heartbeatPrefix = "ocf:heartbeat:"
)

// agents holds the rules of the agents that manage the same things as other types, or whose
// meta-data does not say what identifies an instance. They replace the meta-data.
var agents = map[string]func(kind string, r *Resource) []Claim{
	"ipaddr":        agentAddress("ip"),
	"ipaddr2":       agentAddress("ip"),
	"ipv6addr":      agentAddress("ipv6addr"),
	"filesystem":    ofFilesystem,
	"lvm":           func(_ string, r *Resource) []Claim { return volumeGroup(r.text("volgrpname"), false) },
	"lvm-activate":  ofVolumes,
	"zfs":           func(_ string, r *Resource) []Claim { return file("ZFS pool", r.text("pool"), Storage) },
	"virtualdomain": func(_ string, r *Resource) []Claim { return guestFile(r.text("config")) },
	"exportfs":      func(_ string, r *Resource) []Claim { return exports(r.text("directory"), r.text("clientspec")) },
	"podman":        func(_ string, r *Resource) []Claim { return container("podman", r.text("name")) },
	"docker":        func(_ string, r *Resource) []Claim { return container("docker", r.text("name")) },

	"nginx":   server("configfile", "configuration file", "/etc/nginx/nginx.conf", "nginx"),
	"apache":  server("configfile", "configuration file", "/etc/apache2/apache2.conf", "apache2"),
	"redis":   server("config", "configuration file", "/etc/redis/redis.conf", "redis-server"),
	"pgsql":   server("pgdata", "data directory", "/var/lib/pgsql/data", ""),
	"mysql":   server("datadir", "data directory", "/var/lib/mysql", "mariadb"),
	"mariadb": server("datadir", "data directory", "/var/lib/mysql", "mariadb"),
	"galera":  server("datadir", "data directory", "/var/lib/mysql", "mariadb"),

	"iscsi":       identifiedBy("target", "portal"), // multipath logs in at several portals
	"route":       identifiedBy("destination", "table", "device", "gateway"),
	"dnsupdate":   identifiedBy("hostname", "ip", "cname", "server"),
	"storage-mon": identifiedBy("state_file"),
}

// ofAgent returns the claims of an agent. kind is its type in lower case.
//
// Pacemaker does not enforce the attribute unique. It reads it as "cannot be reloaded", so agents
// set it on parameters that instances may well share. Two resources therefore conflict only if they
// agree in a whole set of unique parameters.
func ofAgent(kind string, r *Resource) (list []Claim) {
	if of := agents[strings.TrimPrefix(kind, heartbeatPrefix)]; of != nil {
		return of(kind, r)
	}
	for _, names := range r.Unique {
		list = append(list, identifiedBy(names...)(kind, r)...)
	}
	return list
}

// identifiedBy returns the rule that claims the combination of some parameters. It claims nothing
// while all are unset, because many defaults contain the resource's name. The claim does not show
// the values, which may be secret.
func identifiedBy(names ...string) func(string, *Resource) []Claim {
	return func(kind string, r *Resource) []Claim {
		var set []string
		digest := sha256.New()
		for _, name := range names {
			value := r.text(strings.ToLower(name))
			if path.IsAbs(value) {
				value = path.Clean(value)
			}
			if value != "" {
				set = append(set, name)
				fmt.Fprintf(digest, "%q %q\n", strings.ToLower(name), value)
			}
		}
		if set == nil {
			return nil
		}
		text := "the instance of " + r.Type + " with this " + strings.Join(set, " and ")
		return []Claim{{Key: fmt.Sprintf("%s %.16x", kind, digest.Sum(nil)), Text: text, Reach: Node}}
	}
}

// server returns the rule of an agent whose instance is identified by one path. With the default
// path, the agent also manages the process of the package's own unit.
func server(parameter, noun, fallback, unit string) func(string, *Resource) []Claim {
	return func(_ string, r *Resource) []Claim {
		list := file(noun, r.text(parameter), Node)
		if list == nil {
			list = with(Implied, file(noun, fallback, Node))
		} else if path.Clean(r.text(parameter)) != fallback {
			return list
		}
		return append(list, with(Implied, service(unit))...)
	}
}

func agentAddress(parameter string) func(string, *Resource) []Claim {
	return func(_ string, r *Resource) []Claim {
		list, nic := address(r.text(parameter)), r.text("nic")
		if list == nil {
			return nil
		}
		if a, _ := netip.ParseAddr(r.text(parameter)); a.IsLinkLocalUnicast() { // each link has its own
			list[0].Realm = nic
		}
		if nic == "lo" { // the servers behind a load balancer have its address there
			list[0] = Claim{Key: list[0].Key + " on lo", Text: list[0].Text + " on lo", Reach: Node}
		}
		return list
	}
}

func ofFilesystem(_ string, r *Resource) []Claim {
	device, kind, options := r.text("device"), r.text("fstype"), r.text("options")
	for flag, tag := range map[string]string{"-U": "UUID=", "--uuid": "UUID=", "-L": "LABEL=", "--label": "LABEL="} {
		if value, ok := strings.CutPrefix(device, flag); ok {
			device = tag + strings.TrimLeft(value, " =")
		}
	}
	tagged := strings.Contains(device, "=") && !strings.Contains(device, ":")
	local := path.IsAbs(device) && !strings.HasPrefix(device, "//") // not a share of NFS or SMB
	bound := hasOption(options, "bind") || hasOption(options, "rbind")
	if !tagged && !local || bound || slices.Contains([]string{"none", "tmpfs", "overlay", "gpfs", "cvfs", "vxfs"}, kind) {
		device = ""
	}
	return append(disk(device, kind, options), mountPoint(r.text("directory"))...)
}

// ofVolumes returns the claims of LVM-activate, which activates a volume group or one volume.
func ofVolumes(_ string, r *Resource) []Claim {
	group, volume, shared := r.text("vgname"), r.text("lvname"), r.text("activation_mode") == "shared"
	list := volumeGroup(group, shared || volume != "")
	if group == "" || volume == "" {
		return list
	}
	name := "logical volume " + path.Base(group) + "/" + volume
	return append(list, Claim{Key: name, Text: "the " + name, Reach: Storage, Shared: shared})
}
