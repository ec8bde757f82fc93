package guest

import (
	"cmp"
	"context"
	"encoding/xml"
	"regexp"
	"strings"

	"clusd/resmon/types"
)

// A machine type such as "pc" means the newest version that the node's QEMU has. A guest that boots
// with it cannot migrate to an older QEMU. So the first boot publishes the version, and later boots
// use that.

// machineProperty is the private property with the pinned machine type. A user may set or clear it.
const machineProperty = "MachineType"

var (
	machineName      = regexp.MustCompile(`^[A-Za-z0-9._-]+$`)
	machineAttribute = regexp.MustCompile(`\smachine\s*=\s*("[^"]*"|'[^']*')`)
)

// isVersionOf reports whether a machine type is a version of the one that a definition asks for.
func isVersionOf(machine, asked string) bool {
	family := cmp.Or(map[string]string{"pc": "pc-i440fx", "q35": "pc-q35"}[asked], asked)
	return machineName.MatchString(machine) && (asked == "" || strings.HasPrefix(machine, family+"-"))
}

// withMachine returns a domain's XML with a machine type, unless the XML asks for another one.
func withMachine(text, machine string) string {
	var path []string
	for d := xml.NewDecoder(strings.NewReader(text)); ; {
		at := d.InputOffset()
		token, err := d.RawToken()
		if err != nil { // end of input, or XML that libvirt will reject
			return text
		}
		switch e := token.(type) {
		case xml.EndElement:
			path = path[:max(len(path)-1, 0)]
		case xml.StartElement:
			path = append(path, e.Name.Local)
			if strings.Join(path, ">") != "domain>os>type" {
				continue
			}
			tag, isType := strings.CutPrefix(text[at:d.InputOffset()], "<type")
			if !isType || !isVersionOf(machine, attribute(e, "machine")) {
				return text
			}
			return text[:at] + "<type machine='" + machine + "'" + machineAttribute.ReplaceAllString(tag, "") + text[d.InputOffset():]
		}
	}
}

func attribute(e xml.StartElement, name string) string {
	for _, a := range e.Attr {
		if a.Name.Local == name {
			return a.Value
		}
	}
	return ""
}

// definePinned defines the domain with the pinned machine type. If libvirt refuses that, the guest
// gets this node's version, because a failover matters more than a later migration.
func (g *guest) definePinned(ctx context.Context, text string) error {
	pinned := withMachine(text, g.property(machineProperty))
	if g.uri == systemURI && pinned != text && g.define(ctx, pinned) == nil {
		return nil
	}
	return g.define(ctx, text)
}

// pinMachine publishes the machine type of a guest that has booted from ConfigFile. libvirt pins that
// of any other guest in its own definition.
func (g *guest) pinMachine() {
	if g.uri != systemURI || g.property("ConfigFile") == "" {
		return
	}
	if machine := g.status().Domain.OS.Type.Machine; machine != "" {
		g.env.Publish(types.Properties{machineProperty: machine})
	}
}
