package guest

import (
	"context"
	"fmt"
	"slices"
	"strings"
)

// capabilities has the parts of libvirt's description of a node that matter to a migration.
type capabilities struct {
	UUID   string  `xml:"host>uuid"`
	CPU    hostCPU `xml:"host>cpu"`
	Guests []struct {
		Name     string   `xml:"name,attr"`
		Machines []string `xml:"machine"`
		Domains  []struct {
			Type     string   `xml:"type,attr"`
			Machines []string `xml:"machine"`
		} `xml:"domain"`
	} `xml:"guest>arch"`
}

// hostCPU identifies the CPU of a node.
type hostCPU struct {
	Vendor    string `xml:"vendor" json:"vendor"`
	Model     string `xml:"model" json:"model"`
	Signature struct {
		Family string `xml:"family,attr" json:"family"`
		Model  string `xml:"model,attr" json:"model"`
	} `xml:"signature" json:"signature"`
	Features []struct {
		Name string `xml:"name,attr" json:"name"`
	} `xml:"feature" json:"features"`
}

func parseCapabilities(text string) (*capabilities, error) {
	var c capabilities
	if err := decodeXML(text, &c); err != nil {
		return nil, fmt.Errorf("read the capabilities of libvirt: %w", err)
	}
	return &c, nil
}

// capabilities asks libvirt about this node. The request has no priority, so it also waits behind
// earlier requests that have had no answer.
func (g *guest) capabilities(ctx context.Context) (*capabilities, error) {
	text, err := g.virsh(ctx, "capabilities")
	if err != nil {
		return nil, fmt.Errorf("libvirt does not answer on %s: %w", g.node, err)
	}
	return parseCapabilities(text)
}

// machines returns the machine types for an architecture and a type of domain.
func (c *capabilities) machines(arch, kind string) (list []string) {
	for _, guest := range c.Guests {
		for _, d := range guest.Domains {
			if guest.Name == arch && d.Type == kind {
				list = slices.Concat(list, guest.Machines, d.Machines)
			}
		}
	}
	return list
}

// difference returns a phrase that says how two CPUs differ, or "".
func (c *hostCPU) difference(other *hostCPU) string {
	if c.Vendor != other.Vendor || c.Model != other.Model || c.Signature != other.Signature {
		return c.name() + " and " + other.name()
	}
	var odd []string
	for _, f := range slices.Concat(c.Features, other.Features) {
		if !slices.Contains(c.Features, f) || !slices.Contains(other.Features, f) {
			odd = append(odd, f.Name)
		}
	}
	if len(odd) > 0 {
		return "only one has " + strings.Join(odd, ", ")
	}
	return ""
}

func (c *hostCPU) name() string {
	return fmt.Sprintf("%s %s, family %s, model %s", c.Vendor, c.Model, c.Signature.Family, c.Signature.Model)
}

// describeCPU adds what the guest needs of a CPU to its description.
func (g *guest) describeCPU(ctx context.Context, d *description, running *domain, host *capabilities) {
	switch cpu := running.CPU; {
	case cpu.Mode == "host-passthrough", cpu.Mode == "maximum":
		d.HostCPU = &host.CPU
	case cpu.Model != "": // libvirt has expanded host-model
		d.CPU = "<cpu mode='custom' match='exact'>" + cpu.Text + "</cpu>"
		// libvirt rejects some CPUs even on the node that runs them. Then only QEMU's own check is
		// left, which happens when the guest arrives.
		if isRefusal(g.compareCPU(ctx, d)) {
			d.CPU = ""
		}
	}
}

// compareCPU asks libvirt whether this node can provide the CPU of a guest.
func (g *guest) compareCPU(ctx context.Context, d *description) error {
	return withFile(d.CPU, func(file string) error {
		_, err := g.virsh(ctx, "hypervisor-cpu-compare", "--error", "--virttype", d.Type, "--arch", d.Arch, "--machine", d.Machine, "--file", file)
		return err
	})
}

// checkHost returns why the hypervisor or the CPU of this node cannot run a guest, or nil.
func (g *guest) checkHost(ctx context.Context, d *description, host *capabilities) error {
	const advice = "give the guest a CPU model that all nodes have (see virsh hypervisor-cpu-baseline), and restart it"
	machines := host.machines(d.Arch, d.Type)
	switch {
	case len(machines) == 0:
		return fmt.Errorf("%s cannot run guests of the type %s for %s: install QEMU there, and enable virtualization in its firmware", g.node, d.Type, d.Arch)
	case !slices.Contains(machines, d.Machine):
		return fmt.Errorf("QEMU on %s does not know the machine type %s: update QEMU there, or set the property %s to a type that all nodes know and restart the guest",
			g.node, d.Machine, machineProperty)
	case d.HostCPU != nil && d.HostCPU.difference(&host.CPU) != "":
		return fmt.Errorf("the guest uses the CPU of its node, and %s has a different CPU (%s): %s", g.node, d.HostCPU.difference(&host.CPU), advice)
	case d.CPU == "":
		return nil
	}
	if err := g.compareCPU(ctx, d); err != nil {
		return fmt.Errorf("%s cannot provide the guest's CPU (%w): %s", g.node, err, advice)
	}
	return nil
}
