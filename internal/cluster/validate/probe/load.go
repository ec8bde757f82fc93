package probe

import (
	"context"
	"errors"
	"net/netip"
	"slices"
	"time"

	"clusd/clusdb"
	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/internal/api/health"
	"clusd/internal/cluster/fencing"
	"clusd/internal/cluster/netmon"
	"clusd/internal/cluster/validate"
)

// firstVersion is the command version of the first release whose nodes have an Agent.
const firstVersion = 8

// load reads the facts that are in the database.
func (r *run) load(ctx context.Context, config Config, now *health.Snapshot) error {
	db := config.DB
	s, err := db.Status()
	if err != nil {
		return err
	}
	r.facts = &validate.Facts{
		Cluster:  s.Cluster,
		Health:   *now,
		Lease:    validate.Lease{Length: s.Constants.Length, Election: s.Constants.Election, Handover: s.Constants.Handover},
		NewEpoch: clusdb.EpochGeneration(s.Epoch) > 1,
	}
	var budget time.Duration
	err = db.View(ctx, func(tx *registry.Tx) (failed error) {
		budget, failed = schema.WitnessBudget(tx)
		var disksErr error
		r.facts.UnreservedDisks, disksErr = config.UnreservedDisks(tx)
		takeover, takeoverErr := tx.DWord(registry.Root, "UnfencedDiskTakeover", 0)
		r.facts.UnfencedDiskTakeover = takeover != 0
		return errors.Join(failed, disksErr, takeoverErr, loadRegistry(tx, r.facts), loadClaims(tx, r.facts), loadDevices(tx, r.facts),
			loadReach(tx, r.facts))
	})
	if err != nil {
		return err
	}
	for i := range r.facts.Nodes {
		n := &r.facts.Nodes[i]
		if n.ID == db.NodeID() {
			r.facts.Coordinator = n.Name
		} else {
			n.Old = slices.ContainsFunc(s.Copies, func(c clusdb.CopyStatus) bool {
				return c.Node == n.ID && !c.Leaving && c.Version < firstVersion
			})
		}
	}
	if store := db.WitnessStatus(); store.Configured {
		r.facts.Witness = storageWitness(store, budget)
	} else {
		r.loadWitnessMachine(&s)
	}
	return nil
}

func storageWitness(s clusdb.WitnessStatus, budget time.Duration) *validate.Witness {
	w := &validate.Witness{Name: s.Name, Store: true, Problem: s.Problem, Budget: budget, Expires: s.Expires}
	if !s.Healthy && w.Problem == "" {
		w.Problem = "not all nodes have reached it yet"
	}
	for _, n := range s.Nodes {
		w.Latencies = append(w.Latencies, validate.Latency{Node: n.Name, Time: n.Latency})
	}
	return w
}

// loadWitnessMachine adds the state of a witness machine, and the port on which it listens.
func (r *run) loadWitnessMachine(s *clusdb.Status) {
	for _, v := range s.Quorum.Votes {
		if !v.Witness || v.Leaving {
			continue
		}
		r.facts.Witness = &validate.Witness{Name: v.Name}
		if !v.Up {
			r.facts.Witness.Problem = "it does not answer"
		}
	}
	for _, c := range s.Copies {
		if !c.Witness || c.Leaving || len(c.Addresses) == 0 {
			continue
		}
		if to, err := netip.ParseAddrPort(c.Addresses[0]); err == nil {
			r.witness = append(r.witness, validate.Target{Key: "node.port", To: to, Cluster: true, Size: true})
		}
	}
}

func loadRegistry(tx *registry.Tx, f *validate.Facts) (err error) {
	if f.Nodes, err = loadNodes(tx); err != nil {
		return err
	}
	addresses, err := clusterAddresses(tx)
	if addresses != nil {
		f.Names = []validate.Name{{Name: f.Cluster, Addresses: addresses}}
	}
	return err
}

func loadNodes(tx *registry.Tx) (nodes []validate.Node, err error) {
	s, errNodes := netmon.LoadSnapshot(tx)
	interfaces, errInterfaces := schema.NetworkInterfaces(tx)
	networks, errNetworks := schema.Objects(tx, schema.ClassNetwork)
	devices, errDevices := fencing.Devices(tx)
	if err = errors.Join(errNodes, errInterfaces, errNetworks, errDevices); err != nil {
		return nil, err
	}
	names := map[string]string{}
	for _, n := range networks {
		names[registry.FoldName(n.ID)] = n.Name
	}
	for _, n := range s.Nodes {
		node := validate.Node{ID: n.ID, Name: n.Name, Up: s.Active[n.ID]}
		for _, d := range fencing.Usable(devices, n.Name) {
			node.FenceDevices = append(node.FenceDevices, d.Name)
		}
		for _, i := range interfaces {
			if i.Node != n.ID || i.Role&schema.RoleInternal == 0 {
				continue
			}
			own := validate.Interface{ID: i.ID, Network: names[registry.FoldName(i.Network)], Adapter: i.Adapter, Addresses: i.Addresses}
			for _, l := range s.Reports[n.ID].Lost {
				if l.Own == i.ID {
					own.Lost = append(own.Lost, l.Peer)
				}
			}
			node.Interfaces = append(node.Interfaces, own)
		}
		nodes = append(nodes, node)
	}
	return nodes, nil
}

// clusterAddresses returns the addresses in the group of the cluster's name.
func clusterAddresses(tx *registry.Tx) (addresses []netip.Addr, err error) {
	name, errName := tx.String(registry.Root, schema.ValNameResource)
	all, err := loadResources(tx)
	i := slices.IndexFunc(all, func(r resource) bool { return registry.SameName(r.id, name) })
	if err != nil || i < 0 {
		return nil, errors.Join(err, errName)
	}
	for j := range all {
		if r := &all[j]; r.group == all[i].group {
			if a, invalid := netip.ParseAddr(r.properties.Text("Address")); invalid == nil && !a.IsUnspecified() {
				addresses = append(addresses, a)
			}
		}
	}
	return addresses, nil
}
