//go:build system || long

package sequences

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"clusd/conformance/nodes"
	"clusd/internal/testkit/need"
	"clusd/internal/testkit/sequence"
	"clusd/internal/testkit/storetest"
)

// cluster is a sequence.Cluster of real nodes. They are unfenced.
type cluster struct {
	sequence.Shape
	network  *nodes.Network
	members  []*member // the nodes, including evicted ones
	machines []*member // the members and a witness machine
	estate   *estate
	links    links
	clusctl  string        // the path of the program
	played   int           // the number of sequences so far
	bound    time.Duration // see recoveryBound
}

// member is the machine of a node or of the witness.
type member struct {
	*nodes.Node
	service *nodes.Service
	paused  bool
	doubted bool     // an eviction had no clear result
	full    []period // in which its disk was full
	logRead int      // the length of the part of its log that was checked
}

// form starts a cluster, and returns when it is whole.
func form(t *testing.T, shape sequence.Shape) *cluster {
	t.Helper()
	need.Programs(t, "ip", "nft", "mkfs.ext4")
	c := &cluster{Shape: shape, estate: newEstate(t), bound: recoveryBound(shape)}
	var err error
	if c.clusctl, err = nodes.Clusctl(); err != nil {
		t.Fatal(err)
	}
	o := nodes.FaultOptions{
		Nodes: shape.Nodes, Timing: shape.Timing, Services: true, Witness: shape.Witness == sequence.MachineWitness,
		Config: fmt.Sprintf("resources:\n  ocf_dir: %s\n", c.estate.ocfDir()),
	}
	if shape.Witness == sequence.StoreWitness {
		o.Servers = 1
	}
	started := nodes.StartForFaults(t, o)
	c.network = started.Network
	for _, n := range append(slices.Clone(started.Nodes), started.Witness) {
		if n == nil {
			continue
		}
		inode, err := n.Host.Inode()
		if err != nil {
			t.Fatal(err)
		}
		c.estate.nodes[inode] = n.Name
		c.machines = append(c.machines, &member{Node: n, service: nodes.Supervise(t, n)})
	}
	c.members = c.machines[:shape.Nodes]
	t.Cleanup(func() { c.keepEvidence(t) })
	if shape.Witness == sequence.StoreWitness {
		c.addShare(t)
	}
	// The manifest is refused until the nodes have published their resource types.
	nodes.Wait(t, func() error { return c.run(nodes.Patience, "", "apply", "--yes", "-f", c.estate.manifest()) })
	if _, _, err := c.awaitWhole(t.Context(), nodes.Patience, 0); err != nil {
		t.Fatal(err)
	}
	return c
}

// addShare makes a Samba share the witness. Its host follows those of the nodes, as that of a
// witness machine would.
func (c *cluster) addShare(t *testing.T) {
	t.Helper()
	host := c.network.Hosts[c.Nodes]
	share := storetest.Samba(t, storetest.Host{IP: host.Address(0).Addr(), Do: host.Do}).Location
	nodes.Wait(t, func() error { // on a busy machine the store may seem too slow at first
		return c.run(nodes.Patience, string(share.Key)+"\n", "quorum", "witness", "--share", share.Address, "--account", share.User, "--secret-file", "-")
	})
}

// keepEvidence adds the beats and the output of the resources to the logs of a failed test.
func (c *cluster) keepEvidence(t *testing.T) {
	t.Helper()
	if !t.Failed() {
		return
	}
	err := os.MkdirAll(nodes.Kept(t), 0o755)
	for _, name := range append(singles(), instance) {
		err = errors.Join(err, nodes.Command("", "cp", c.estate.file(name), nodes.Kept(t)))
	}
	for _, m := range c.members {
		failed := os.CopyFS(filepath.Join(nodes.Kept(t), m.Name+"-output"), os.DirFS(filepath.Join(m.StateDir(), "output")))
		if !errors.Is(failed, os.ErrNotExist) {
			err = errors.Join(err, failed)
		}
	}
	if err != nil {
		t.Log(err)
	}
}

// status is the part of `clusd status` that the tests use.
type status struct {
	Node   string
	State  string
	Active bool
	Term   uint64
	Copies []replicaStatus
}

type replicaStatus struct {
	Name, State, Role      string
	Serving, Vote, Witness bool
}

// Limits of the wait for one answer.
const (
	statusTimeout = 2 * time.Second  // during a sequence, when a node may hang
	checkTimeout  = 15 * time.Second // after it, when only a busy machine delays the answer
)

// answering lists the nodes whose clusd runs and is not paused.
func (c *cluster) answering() []*member {
	return slices.DeleteFunc(slices.Clone(c.members), func(m *member) bool { return m.paused || !m.service.Running() })
}

// statuses returns the status of each node that answers, the highest term first.
func (c *cluster) statuses(timeout time.Duration) []status {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	asked := c.answering()
	list := make([]status, len(asked))
	var wg sync.WaitGroup
	for i, m := range asked {
		wg.Go(func() {
			if out, err := m.ClusdContext(ctx, "status", "-o", "json"); err != nil || json.Unmarshal([]byte(out), &list[i]) != nil {
				list[i] = status{}
			}
		})
	}
	wg.Wait()
	slices.SortStableFunc(list, func(a, b status) int { return int(b.Term) - int(a.Term) })
	return slices.DeleteFunc(list, func(s status) bool { return s.Node == "" })
}

// number returns the number of the node with a name, or 0.
func (c *cluster) number(name string) int {
	return 1 + slices.IndexFunc(c.members, func(m *member) bool { return strings.EqualFold(m.Name, name) })
}

// Find asks the nodes for the leader. The owner and the primary are the nodes on which the
// application last started, which needs no working cluster.
func (c *cluster) Find(role sequence.Target) int {
	if role == sequence.Leader {
		for _, s := range c.statuses(statusTimeout) {
			if at := slices.IndexFunc(s.Copies, func(r replicaStatus) bool { return r.Role == "leader" }); at >= 0 {
				return c.number(s.Copies[at].Name)
			}
		}
		return 0
	}
	name := primary
	if role == sequence.Owner {
		name = groupName(1)
	}
	runs, _ := c.estate.runs(name) // the checks report a damaged file
	if len(runs) == 0 {
		return 0
	}
	return c.number(runs[len(runs)-1].node)
}
