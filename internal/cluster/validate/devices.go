package validate

import (
	"slices"
	"strings"
)

// Device is a fencing device.
type Device struct {
	Name    string
	Refusal string   // why its agent cannot prove a power-off; it is then not asked
	Ignored []string // a sentence for each property that has no effect
	Caveat  string   // when its agent wrongly reports off
	Plugs   []Plug
}

// Plug is a device's answer about one of the nodes that it lists.
type Plug struct {
	Node  string // as the device spells it
	Asker string // the node that ran the agent
	Power Result[Power]
}

// Power is the outcome of an agent's status action.
type Power struct {
	Off  bool
	Late bool   // the agent did not end within the time of a probe
	Err  string // why the state is unknown
}

// Node returns the node of the given name, or nil.
func (f *Facts) Node(name string) *Node {
	if i := slices.IndexFunc(f.Nodes, func(n Node) bool { return strings.EqualFold(n.Name, name) }); i >= 0 {
		return &f.Nodes[i]
	}
	return nil
}

// checkDevices reports the devices that would fail, or confirm wrongly, when a node is lost.
func checkDevices(f *Facts, out *findings) {
	for _, d := range f.Devices {
		if d.Refusal != "" {
			out.fail("", "Replace it with a device that switches the power, or with a watchdog.", "Device %q fences no node, because %s.", d.Name, d.Refusal)
			continue
		}
		if len(d.Plugs) == 0 {
			out.fail("", "List its nodes in the property Plugs, each as NODE or NODE=plug.", "Device %q lists no node, so it fences none.", d.Name)
		}
		for _, text := range d.Ignored {
			out.warn("", "Remove the property.", "Device %q: %s.", d.Name, text)
		}
		if d.Caveat != "" {
			out.pass("", "The agent of device %q has a limit: %s.", d.Name, d.Caveat)
		}
		for _, p := range d.Plugs {
			checkPlug(f.Node(p.Node), d.Name, p, out)
		}
	}
}

func checkPlug(n *Node, device string, p Plug, out *findings) {
	switch power := p.Power.Value; {
	case n == nil:
		out.warn("", "Write the entry of Plugs as NODE=plug, with the node's name in the cluster.",
			"Device %q lists %q, which is no node of the cluster.", device, p.Node)
	case power == nil:
		out.warn(n.Name, "Validate again when the other nodes are up and upgraded.", "Device %q was not asked about %s: %s.", device, n.Name, p.Power.Err)
	case power.Late:
		out.warn(n.Name, "Check that the device is reachable. If it is only slow, try it with clusctl node fence.",
			"Device %q did not tell %s in time whether %s is on.", device, p.Asker, n.Name)
	case power.Err != "":
		out.fail(n.Name, "Check the device's address, account and Plugs.", "Device %q does not tell %s whether %s is on: %s.", device, p.Asker, n.Name, power.Err)
	case power.Off && n.Up:
		out.fail(n.Name, "Correct its Plugs, or take the device offline: it would confirm a power-off that has not happened.",
			"Device %q reports that %s is off, but the node is up.", device, n.Name)
	case power.Off:
		out.pass(n.Name, "Device %q reports that %s is off.", device, n.Name)
	default:
		out.pass(n.Name, "Device %q reports that %s is on.", device, n.Name)
	}
}
