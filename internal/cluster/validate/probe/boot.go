package probe

import (
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"clusd/internal/api/units"
	"clusd/internal/host/unitgate"
)

// startAtBoot returns the units of clustered services that this node's init system starts by
// itself. That matters on every node, although only a possible owner reserves a unit.
func (m *machine) startAtBoot(all []resource) (names []string) {
	enabled := m.enabledServices()
	for i := range all {
		if !units.IsType(all[i].kind) {
			continue
		}
		p := all[i].properties
		for _, unit := range append([]string{p.Text(units.PropertyName)}, p.Texts(units.PropertyUnits)...) {
			name := strings.TrimSuffix(unit, ".service")
			startsItself := enabled[name] && !m.reserves(name)
			if startsItself && len(names) < maxLacks && !slices.Contains(names, shorten(name)) {
				names = append(names, shorten(name))
			}
		}
	}
	return names
}

// reserves reports whether a drop-in keeps systemd from starting a service without the cluster.
func (m *machine) reserves(service string) bool {
	_, err := os.Stat(filepath.Join(m.root, unitgate.DropIn(units.Name(service))))
	return err == nil
}

// enabledServices returns the services that systemd or the scripts of the run levels start.
func (m *machine) enabledServices() map[string]bool {
	root, enabled := os.DirFS(m.root), map[string]bool{}
	if _, err := fs.Stat(root, "run/systemd/system"); err == nil {
		wanted, _ := fs.Glob(root, "etc/systemd/system/*.target.wants/*") // the patterns are valid
		required, _ := fs.Glob(root, "etc/systemd/system/*.target.requires/*")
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
