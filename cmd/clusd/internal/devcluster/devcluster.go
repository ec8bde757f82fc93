// Package devcluster runs the temporary clusters of `clusd dev` and `clusd demo`, with one child
// process per node.
package devcluster

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"clusd/clusdb/registry"
	"clusd/cmd/clusd/internal/config"
	"clusd/cmd/clusd/internal/exit"
	"clusd/cmd/clusd/internal/node"
	"clusd/cmd/clusd/internal/status"
	"clusd/internal/api/timing"
	"clusd/internal/cluster/accounts"
	"clusd/msrpc/auth"
)

// stopGrace exceeds the worst-case stop time of a node.
const stopGrace = node.MaxStopTime + 5*time.Second

// Cluster is a temporary cluster whose nodes are child processes.
type Cluster struct {
	Nodes    int
	Dir      string
	Addr     string
	Name     string
	User     string
	Password string
	Persona  int
	Version2 bool
	SMB      bool
	TypesDir string // "" keeps the default, or the setting of an earlier run
	OCFDir   string // likewise
	FenceDir string // likewise

	IdentityGiven bool // --cluster or --persona was given
	temporary     bool // remove Dir on exit

	offer         *offer            // nil on loopback
	moved         map[uint16]uint16 // replacements for standard ports that are in use
	forgetProfile func()            // removes the user's default profile

	notes   []string // printed before the help
	running []*process
	ready   []map[string]string // readiness variables of each running node
}

const maxNodes = 9

// DefaultAddress is the default address of the first node.
const DefaultAddress = "127.0.0.1"

// Run creates the cluster, runs it until ctx is done or all nodes have exited, and cleans up.
func (d *Cluster) Run(ctx context.Context, out io.Writer) error {
	addr, err := d.check()
	if err != nil {
		return err
	}
	return d.run(ctx, out, addr, func() error {
		d.printHelp(out, addr)
		d.printReady(out, addr)
		for _, n := range d.running {
			select {
			case <-ctx.Done():
				return nil
			case <-n.done: // the other nodes keep running
			}
		}
		return nil
	})
}

// run creates the cluster, calls use once clients can connect, and cleans up.
func (d *Cluster) run(ctx context.Context, out io.Writer, addr netip.Addr, use func() error) (err error) {
	if err = d.makeDir(); err != nil {
		return err
	}
	defer func() {
		if d.temporary {
			err = errors.Join(err, os.RemoveAll(d.Dir))
		}
	}()
	err = d.start(ctx, addr)
	if ctx.Err() != nil {
		_ = d.stop() // a node that is still starting fails because of the signal
		return nil
	}
	defer func() { err = errors.Join(err, d.stop()) }()
	if err != nil {
		return err
	}
	if err = d.renewProfiles(addr); err != nil {
		return err
	}
	defer func() { d.forgetProfile() }()
	for _, note := range d.notes {
		fmt.Fprintln(out, note)
	}
	return use()
}

// start starts all nodes. Existing members start together, because they need a majority to become
// active. New nodes join afterwards.
func (d *Cluster) start(ctx context.Context, addr netip.Addr) error {
	// Start every existing member, or the others may lack a majority.
	for d.Nodes < maxNodes && node.HasDatabase(&config.Config{Dir: d.nodeDir(d.Nodes + 1)}) {
		d.Nodes++
	}
	var configs []*config.Config
	for i := range d.Nodes {
		c, path, err := d.prepareNode(i+1, d.nodeAddress(addr, i))
		if err != nil {
			return err
		}
		configs = append(configs, c)
		if i > 0 && !node.HasDatabase(c) {
			continue
		}
		if err := d.startNode(path); err != nil {
			return err
		}
	}
	if err := d.waitReady(ctx); err != nil || ctx.Err() != nil {
		return err
	}
	if err := awaitUpgrade(ctx, configs[0]); err != nil {
		return err
	}
	if err := d.shareAccount(ctx, configs[0]); err != nil {
		return fmt.Errorf("store the account %s in the cluster: %w", d.User, err)
	}
	for i, c := range configs[len(d.running):] {
		token, err := node.CreateToken(ctx, configs[0], time.Minute)
		if err != nil {
			return err
		}
		err = d.onNode(len(d.running), func() error {
			first := netip.AddrPortFrom(configs[0].NodeAddress, configs[0].NodePort)
			_, failed := node.Join(ctx, c, first.String(), node.JoinOptions{Token: token})
			return failed
		})
		if err != nil {
			return err
		}
		if err := d.setAccount(c); err != nil {
			return err
		}
		if err := d.startNode(filepath.Join(c.Dir, "clusd.yaml")); err != nil {
			return err
		}
		if err := d.waitReady(ctx); err != nil || ctx.Err() != nil {
			return fmt.Errorf("node %d: %w", i+2, err)
		}
	}
	return nil
}

// awaitUpgrade waits until a cluster that an earlier release has written can store accounts. Its
// leader records the new version of each node shortly after the start.
func awaitUpgrade(ctx context.Context, c *config.Config) error {
	const limit, interval = 30 * time.Second, 50 * time.Millisecond
	for end := time.Now().Add(limit); time.Now().Before(end); time.Sleep(interval) {
		var s status.Node
		if err := node.Call(ctx, c, http.MethodGet, "/status", nil, &s); err != nil {
			return err
		}
		if s.Version >= registry.MaintenanceVersion {
			return nil
		}
	}
	return fmt.Errorf("the cluster still has a node of an earlier release after %s: start or evict it", limit)
}

func (d *Cluster) startNode(configPath string) error {
	n, err := d.launch(len(d.running), configPath)
	if err == nil {
		d.running = append(d.running, n)
	}
	return err
}

// launch starts the process of a node, counted from 0.
func (d *Cluster) launch(i int, configPath string) (p *process, err error) {
	var flags []string
	if d.offer != nil { // Windows' tools start a node that they have stopped
		flags = []string{"--stay"}
	}
	err = d.onNode(i, func() (failed error) {
		p, failed = startProcess(configPath, flags...)
		return failed
	})
	return p, err
}

// onNode calls fn in the network namespace of a node, counted from 0.
func (d *Cluster) onNode(i int, fn func() error) error {
	if d.offer == nil {
		return fn()
	}
	return d.offer.network.OnNode(i, fn)
}

// nodeAddress returns the address of a node, counted from 0.
func (d *Cluster) nodeAddress(first netip.Addr, i int) netip.Addr {
	if d.offer != nil {
		return d.offer.nodes[i]
	}
	for range i {
		first = first.Next()
	}
	return first
}

// waitReady waits until each running node has reported readiness.
func (d *Cluster) waitReady(ctx context.Context) error {
	for _, n := range d.running[len(d.ready):] {
		ready, err := n.waitReady(ctx)
		if err != nil || ready == nil {
			return err
		}
		d.ready = append(d.ready, ready)
	}
	return nil
}

// stop stops all nodes in parallel.
func (d *Cluster) stop() error {
	errs := make([]error, len(d.running))
	var wg sync.WaitGroup
	for i, n := range d.running {
		wg.Go(func() { errs[i] = n.stop(stopGrace) })
	}
	wg.Wait()
	return errors.Join(errs...)
}

// check validates the flags and returns the address of the first node.
func (d *Cluster) check() (netip.Addr, error) {
	addr, err := netip.ParseAddr(d.Addr)
	isLoopback := err == nil && addr.Is4() && addr.IsLoopback()
	switch {
	case d.Nodes < 1 || d.Nodes > maxNodes:
		return addr, exit.Errorf(exit.Usage, "--nodes: %d is not allowed; allowed: 1 to %d", d.Nodes, maxNodes)
	case !isLoopback:
		return addr, exit.Errorf(exit.Usage, "--addr: %q is not allowed; allowed: a loopback address, 127.0.0.1 to 127.255.255.254", d.Addr)
	case d.User == "":
		return addr, exit.Errorf(exit.Usage, "--user: an empty name is not allowed")
	}
	for flag, dir := range map[string]*string{"--types-dir": &d.TypesDir, "--ocf-dir": &d.OCFDir, "--fence-dir": &d.FenceDir} {
		if *dir == "" {
			continue
		}
		if info, missing := os.Stat(*dir); missing != nil || !info.IsDir() {
			return addr, exit.Errorf(exit.Usage, "%s: %q is not a directory", flag, *dir)
		}
		if *dir, err = filepath.Abs(*dir); err != nil {
			return addr, err
		}
	}
	if d.Password == "" {
		d.Password = rand.Text()[:16]
	}
	return addr, nil
}

func (d *Cluster) makeDir() error {
	var err error
	if d.Dir == "" {
		d.temporary = true
		d.Dir, err = os.MkdirTemp("", "clusd-dev-")
	} else if d.Dir, err = filepath.Abs(d.Dir); err == nil {
		err = os.MkdirAll(d.Dir, 0o700)
	}
	if err != nil {
		return exit.Errorf(exit.Access, "create the cluster's directory: %w", err)
	}
	return nil
}

func (d *Cluster) nodeDir(i int) string { return filepath.Join(d.Dir, fmt.Sprintf("node%d", i)) }

// prepareNode writes the configuration of node i and returns it with its path. It creates the
// database of the first node if necessary, and sets the account on nodes that have a database.
func (d *Cluster) prepareNode(i int, addr netip.Addr) (*config.Config, string, error) {
	dir := d.nodeDir(i)
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, "", exit.Errorf(exit.Access, "create the node's directory: %w", err)
	}
	path := filepath.Join(dir, "clusd.yaml")
	c, err := d.configure(path, i, addr)
	if err != nil {
		return nil, "", err
	}
	switch {
	case i > 1 && node.HasDatabase(c), i == 1 && node.HasDatabase(c) && !d.IdentityGiven:
		if err := node.BindMachine(c); err != nil { // a copy of the directory is a whole cluster of its own
			return nil, "", err
		}
		return c, path, d.setAccount(c)
	case i > 1:
		return c, path, nil
	case node.HasDatabase(c):
		return nil, "", exit.Errorf(exit.Usage, "--dir: %s holds a cluster already: leave out --cluster and --persona, or name another directory", d.Dir)
	}
	access := ""
	if d.offer != nil {
		access = netip.PrefixFrom(d.offer.cluster, d.offer.network.Subnet().Bits()).String()
	}
	if err := d.onNode(0, func() error { return node.Form(c, d.Name, access, timing.Fast, d.Persona) }); err != nil {
		return nil, "", err
	}
	return c, path, d.setAccount(c)
}

// setAccount creates the account named by the flags, or sets its password if it exists.
func (d *Cluster) setAccount(c *config.Config) error {
	users, err := node.LoadUsers(c)
	if err != nil {
		return err
	}
	if _, ok := users.Lookup(d.User, ""); ok {
		err = users.SetPassword(d.User, d.Password)
	} else {
		_, err = users.Add(d.User, d.Password, []string{auth.SIDAdministrators})
	}
	if err != nil {
		return exit.Errorf(exit.Access, "create the account %s: %w", d.User, err)
	}
	return nil
}

// shareAccount copies a node's account into the cluster database, where API tokens need it. The
// copies in the nodes' files serve a node that has no database.
func (d *Cluster) shareAccount(ctx context.Context, c *config.Config) error {
	users, err := node.LoadUsers(c)
	if err != nil {
		return err
	}
	own, ok := users.Lookup(d.User, "")
	if !ok {
		return auth.ErrNoUser
	}
	shared, _, err := node.ListAccounts(ctx, c)
	if err != nil {
		return err
	}
	change := &accounts.Change{Op: accounts.Add, Account: accounts.Account(*own), By: "clusd dev"}
	if shared.Has(d.User) {
		change.Op = accounts.Passwd
	}
	r, err := node.ChangeAccount(ctx, c, change)
	if why := cmp.Or(r.Refused, r.Unavailable); why != "" {
		return errors.New(why)
	}
	return err
}

// printHelp prints the account and example commands.
func (d *Cluster) printHelp(out io.Writer, addr netip.Addr) {
	ready := d.ready[0]
	d.printAccount(out, addr)
	login := strings.ReplaceAll(d.User+"%"+d.Password, "'", `'\''`)
	if ready[node.NotifyEPM] == "135" {
		fmt.Fprintf(out, `To try, in another terminal:

%[3]s
  rpcclient 'ncacn_ip_tcp:%[1]s[seal,ntlm]' -U '%[2]s' -c clusapi_get_cluster_name
  rpcclient 'ncacn_ip_tcp:%[1]s[seal,spnego]' -U '%[2]s' -c clusapi_get_cluster_version2
  smbtorture 'ncacn_ip_tcp:%[1]s[seal]' -U '%[2]s' rpc.clusapi.cluster.GetClusterName
`, addr, login, d.clusctlExample())
	} else {
		fmt.Fprintf(out, `Port 135 requires root or CAP_NET_BIND_SERVICE, so the endpoint mapper is on port %[3]s, where rpcclient
and Windows do not look for it. To try, in another terminal, with clients that accept another port:

%[5]s
  smbtorture 'ncacn_ip_tcp:%[1]s[%[4]s,seal]' -U '%[2]s' rpc.clusapi.cluster.GetClusterName
`, addr, login, ready[node.NotifyEPM], ready[node.NotifyRPC], d.clusctlExample())
	}
}

func (d *Cluster) printAccount(out io.Writer, addr netip.Addr) {
	fmt.Fprintf(out, "Cluster %s runs on %s, with its state in %s.\nUser %s, password %s. End it with Ctrl-C.\n",
		d.ready[0][node.NotifyCluster], addr, d.Dir, d.User, d.Password)
}

// printReady prints a line for each node. The last is the READY line.
func (d *Cluster) printReady(out io.Writer, addr netip.Addr) {
	ready := d.ready[0]
	fmt.Fprintln(out)
	for i, r := range d.ready[1:] {
		a := d.nodeAddress(addr, i+1)
		fmt.Fprintf(out, "NODE node=NODE%d address=%s epm=%s rpc=%s %sdir=%s\n",
			i+2, a, r[node.NotifyEPM], r[node.NotifyRPC], consoleField(a, r), d.running[i+1].dir)
	}
	fmt.Fprintf(out, "READY cluster=%s node=NODE1 address=%s epm=%s rpc=%s %sdir=%s\n",
		ready[node.NotifyCluster], addr, ready[node.NotifyEPM], ready[node.NotifyRPC], consoleField(addr, ready), d.Dir)
}

// consoleField returns the URL of a node's console as a field of its line, or "" if it has none. The
// directory stays the last field, because it may contain spaces.
func consoleField(addr netip.Addr, ready map[string]string) string {
	if ready[node.NotifyHTTP] == "" {
		return ""
	}
	return fmt.Sprintf("console=https://%s:%s/ ", addr, ready[node.NotifyHTTP])
}
