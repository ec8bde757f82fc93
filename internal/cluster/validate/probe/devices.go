package probe

import (
	"context"
	"fmt"
	"slices"

	"golang.org/x/sync/errgroup"

	"clusd/clusdb/registry"
	"clusd/internal/api/fence"
	"clusd/internal/cluster/fencing"
	"clusd/internal/cluster/validate"
	"clusd/resmon/types/stonith"
)

// askedDevices limits the fencing devices that are asked at the same time.
const askedDevices = 8

func loadDevices(tx *registry.Tx, f *validate.Facts) error {
	devices, err := fencing.Devices(tx)
	for _, d := range devices {
		facts := validate.Device{
			Name: d.Name, Refusal: fence.Refusal(d.Type, d.Properties.Text), Ignored: stonith.Ignored(d.Properties), Caveat: fence.Caveat(d.Type),
		}
		for _, node := range stonith.Nodes(d.Properties) {
			facts.Plugs = append(facts.Plugs, validate.Plug{Node: node})
		}
		f.Devices = append(f.Devices, facts)
	}
	return err
}

// askDevices asks each device about each of its nodes, through one of the askers. A device gets one
// question at a time, because many allow only one session.
func (r *run) askDevices(ctx context.Context, askers []*validate.Node) {
	var all errgroup.Group
	all.SetLimit(askedDevices)
	for _, d := range r.facts.Devices {
		if d.Refusal != "" {
			continue
		}
		all.Go(func() error {
			for i := range d.Plugs {
				r.askPlug(ctx, askers, d.Name, &d.Plugs[i])
			}
			return nil
		})
	}
	_ = all.Wait() // failures are in the results
}

// askPlug has the next node run the agent. A node never fences itself, and often cannot reach its
// own management controller.
func (r *run) askPlug(ctx context.Context, askers []*validate.Node, device string, p *validate.Plug) {
	target := r.facts.Node(p.Node)
	if target == nil {
		return
	}
	at := slices.Index(askers, target)
	if len(askers) == 0 || len(askers) == 1 && at == 0 {
		p.Power.Err = "no other node answers"
		return
	}
	asker := askers[(at+1)%len(askers)]
	p.Asker, p.Power = asker.Name, ask[validate.Power](ctx, r, asker, question{Step: stepPower, Device: device, Node: p.Node})
}

// power runs the status action of a device for a node.
func (a *Agent) power(ctx context.Context, name, node string) (p validate.Power, _ error) {
	var devices []fencing.Device
	err := a.DB.View(ctx, func(tx *registry.Tx) (failed error) {
		devices, failed = fencing.Devices(tx)
		return failed
	})
	if err != nil {
		return p, err
	}
	at := slices.IndexFunc(devices, func(d fencing.Device) bool { return d.Name == name })
	if at < 0 {
		return p, fmt.Errorf("device %q has changed meanwhile", name)
	}
	device, err := fencing.Open(a.DB, a.FindType, devices[at])
	if err == nil {
		p.Off, err = device.IsOff(ctx, node)
	}
	if err != nil {
		p.Err, p.Late = err.Error(), ctx.Err() != nil
	}
	return p, nil
}
