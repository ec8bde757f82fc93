package probe

import (
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// startAtBoot returns the clustered services that this node's init system starts by itself. That
// matters on every node, whether or not it is a possible owner.
func (m *machine) startAtBoot(all []resource) (names []string) {
	enabled := m.enabledServices()
	for i := range all {
		name := strings.TrimSuffix(all[i].properties.Text("ServiceName"), ".service")
		if strings.EqualFold(all[i].kind, "Generic Service") && enabled[name] && len(names) < maxLacks {
			names = append(names, shorten(name))
		}
	}
	return names
}

// enabledServices returns the services that systemd or the scripts of the run levels start.
func (m *machine) enabledServices() map[string]bool {
	root, enabled := os.DirFS(m.root), map[string]bool{}
	if _, err := fs.Stat(root, "run/systemd/system"); err == nil {
		wanted, _ := fs.Glob(root, "etc/systemd/system/*.target.wants/*.service") // the patterns are valid
		required, _ := fs.Glob(root, "etc/systemd/system/*.target.requires/*.service")
		for _, link := range slices.Concat(wanted, required) {
			enabled[strings.TrimSuffix(filepath.Base(link), ".service")] = true
		}
		return enabled
	}
	links, _ := fs.Glob(root, "etc/rc[2-5].d/S[0-9][0-9]*")
	for _, link := range links {
		enabled[filepath.Base(link)[len("S00"):]] = true
	}
	return enabled
}

// isVirtual reports whether this machine runs under a hypervisor.
func isVirtual(root fs.FS) bool {
	for _, path := range []string{"sys/hypervisor/type", "proc/device-tree/hypervisor", "sys/firmware/qemu_fw_cfg"} {
		if _, err := fs.Stat(root, path); err == nil {
			return true
		}
	}
	cpus, _ := fs.ReadFile(root, "proc/cpuinfo") // a machine that hides it counts as real
	return slices.Contains(strings.Fields(string(cpus)), "hypervisor")
}
