package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"clusd/internal/timing"
	"clusd/msrpc/auth"
)

// devStopTimeout is more than a node takes to stop when all goes wrong.
const devStopTimeout = stopTimeout + leaveTimeout + haltTimeout + closeTimeout + 5*time.Second

// devCluster is a throw-away cluster: its nodes are child processes.
type devCluster struct {
	nodes    int
	dir      string
	addr     string
	cluster  string
	user     string
	password string
	persona  int
	version2 bool

	named     bool // --cluster or --persona was given
	temporary bool // dir is ours to remove

	running []*devNode
	ready   []map[string]string // what they said, in the same order
}

const maxDevNodes = 9

// devAddress is where a cluster is tried first.
const devAddress = "127.0.0.1"

func devCommand() *cobra.Command {
	d := &devCluster{}
	cmd := &cobra.Command{
		Use:   "dev",
		Short: "Run a throw-away cluster, and say how to connect to it",
		Long: `Run a throw-away cluster in the foreground until SIGINT or SIGTERM, each node as
a process of its own. A line that starts with READY tells that clients may
connect. The state of node I is in DIR/nodeI: clusd.yaml, clusd.log, clusd.pid,
users.json and the database. A DIR that holds a cluster already is run again.`,
		Args: noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			d.named = cmd.Flags().Changed("cluster") || cmd.Flags().Changed("persona")
			return d.run(cmd.Context(), cmd.OutOrStdout())
		},
	}
	f := cmd.Flags()
	f.IntVar(&d.nodes, "nodes", 1, "number of nodes, to 9, on consecutive addresses; a DIR that holds more runs all of them")
	f.StringVar(&d.dir, "dir", "", "directory for the state (default: a temporary one, removed at the end)")
	f.StringVar(&d.addr, "addr", devAddress, "loopback address of the first node")
	f.StringVar(&d.cluster, "cluster", "DEMO", "name of the cluster")
	f.StringVar(&d.user, "user", "admin", "account that is made")
	f.StringVar(&d.password, "password", "", "its password (default: a random one, printed)")
	personaFlag(f, &d.persona)
	f.BoolVar(&d.version2, "version2", false, "offer version 2 of the cluster protocol too")
	return cmd
}

// run makes the cluster, runs it until ctx ends or no node is left, and cleans up.
func (d *devCluster) run(ctx context.Context, out io.Writer) (err error) {
	addr, err := d.check()
	if err != nil {
		return err
	}
	if err = d.makeDir(); err != nil {
		return err
	}
	defer func() {
		if d.temporary {
			err = errors.Join(err, os.RemoveAll(d.dir))
		}
	}()
	defer func() { err = errors.Join(err, d.stop()) }()
	if err = d.start(ctx, addr); err != nil || ctx.Err() != nil {
		return err
	}
	forget, err := d.writeProfiles(addr)
	if err != nil {
		return err
	}
	defer forget()
	d.printHelp(out, addr)
	for _, n := range d.running {
		select {
		case <-ctx.Done():
			return nil
		case <-n.done: // the others go on
		}
	}
	return nil
}

// start brings all nodes up. Those that are of the cluster already start
// together, because it takes most of them to be active; then the others join.
func (d *devCluster) start(ctx context.Context, addr netip.Addr) error {
	for d.nodes < maxDevNodes && formed(&config{dir: d.nodeDir(d.nodes + 1)}) { // without it the others may have no majority
		d.nodes++
	}
	var configs []*config
	for i := range d.nodes {
		c, path, err := d.prepareNode(i+1, addr)
		if err != nil {
			return err
		}
		configs = append(configs, c)
		if addr = addr.Next(); i > 0 && !formed(c) {
			continue
		}
		if err := d.startNode(path); err != nil {
			return err
		}
	}
	if err := d.waitReady(ctx); err != nil || ctx.Err() != nil {
		return err
	}
	for i, c := range configs[len(d.running):] {
		token, err := createToken(ctx, configs[0], time.Minute)
		if err != nil {
			return err
		}
		if _, err := join(ctx, c, configs[0].peerListen(), joining{token: token}); err != nil {
			return err
		}
		if err := d.setAccount(c); err != nil {
			return err
		}
		if err := d.startNode(filepath.Join(c.dir, "clusd.yaml")); err != nil {
			return err
		}
		if err := d.waitReady(ctx); err != nil || ctx.Err() != nil {
			return fmt.Errorf("node %d: %w", i+2, err)
		}
	}
	return nil
}

func (d *devCluster) startNode(configPath string) error {
	n, err := startDevNode(configPath)
	if err == nil {
		d.running = append(d.running, n)
	}
	return err
}

// waitReady waits until each running node has said that it serves.
func (d *devCluster) waitReady(ctx context.Context) error {
	for _, n := range d.running[len(d.ready):] {
		ready, err := n.waitReady(ctx)
		if err != nil || ready == nil {
			return err
		}
		d.ready = append(d.ready, ready)
	}
	return nil
}

// stop ends the nodes.
func (d *devCluster) stop() error {
	errs := make([]error, len(d.running))
	var wg sync.WaitGroup
	for i, n := range d.running {
		wg.Go(func() { errs[i] = n.stop(devStopTimeout) })
	}
	wg.Wait()
	return errors.Join(errs...)
}

// check looks at the flags and gives the address of the first node.
func (d *devCluster) check() (netip.Addr, error) {
	addr, err := netip.ParseAddr(d.addr)
	switch {
	case d.nodes < 1 || d.nodes > maxDevNodes:
		return addr, fail(exitUsage, "--nodes: %d is not allowed; allowed: 1 to %d", d.nodes, maxDevNodes)
	case err != nil || !addr.Is4() || !addr.IsLoopback():
		return addr, fail(exitUsage, "--addr: %q is not allowed; allowed: a loopback address, 127.0.0.1 to 127.255.255.254", d.addr)
	case d.user == "":
		return addr, fail(exitUsage, "--user: an empty name is not allowed")
	}
	if d.password == "" {
		d.password = rand.Text()[:16]
	}
	return addr, nil
}

func (d *devCluster) makeDir() error {
	var err error
	if d.dir == "" {
		d.temporary = true
		d.dir, err = os.MkdirTemp("", "clusd-dev-")
	} else if d.dir, err = filepath.Abs(d.dir); err == nil {
		err = os.MkdirAll(d.dir, 0o700)
	}
	if err != nil {
		return fail(exitAccess, "make the directory of the cluster: %w", err)
	}
	return nil
}

func (d *devCluster) nodeDir(i int) string { return filepath.Join(d.dir, fmt.Sprintf("node%d", i)) }

// prepareNode makes the files of node i, as far as they are not there, and
// returns its configuration. The first node's database and account are made too.
func (d *devCluster) prepareNode(i int, addr netip.Addr) (*config, string, error) {
	dir := d.nodeDir(i)
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, "", fail(exitAccess, "make the node's directory: %w", err)
	}
	text := fmt.Sprintf(`# made by clusd dev
dir: %q
node:
  name: NODE%d
  address: %s
rpc:
  endpoint_mapper_port: %d
  version2: %t
metrics:
  listen: %s:3345
log:
  format: console
`, dir, i, addr, devMapperPort(addr), d.version2, addr)
	path := filepath.Join(dir, "clusd.yaml")
	c, err := parseConfig(path, []byte(text))
	if err != nil {
		return nil, "", err
	}
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		return nil, "", fail(exitAccess, "write the node's configuration: %w", err)
	}
	switch {
	case i > 1 && formed(c), i == 1 && formed(c) && !d.named:
		return c, path, d.setAccount(c)
	case i > 1:
		return c, path, nil
	case formed(c):
		return nil, "", fail(exitUsage, "--dir: %s holds a cluster already: leave out --cluster and --persona, or name another directory", d.dir)
	}
	if err := form(c, d.cluster, "", timing.Fast, d.persona); err != nil {
		return nil, "", err
	}
	return c, path, d.setAccount(c)
}

// devMapperPort is 135, or 0 (any) when this process may not bind that.
func devMapperPort(addr netip.Addr) int {
	l, err := net.Listen("tcp", netip.AddrPortFrom(addr, 135).String())
	if errors.Is(err, syscall.EACCES) {
		return 0
	}
	if err == nil {
		_ = l.Close()
	}
	return 135
}

// setAccount makes the account of the flags, or gives it the password.
func (d *devCluster) setAccount(c *config) error {
	users, err := loadUsers(c)
	if err != nil {
		return err
	}
	if _, ok := users.Lookup(d.user, ""); ok {
		err = users.SetPassword(d.user, d.password)
	} else {
		_, err = users.Add(d.user, d.password, []string{auth.SIDAdministrators})
	}
	if err != nil {
		return fail(exitAccess, "make the account %s: %w", d.user, err)
	}
	return nil
}

// printHelp prints commands to try and, last, the READY line. Without the first one clusctl may go to a cluster that the user has logged in to.
func (d *devCluster) printHelp(out io.Writer, addr netip.Addr) {
	ready := d.ready[0]
	fmt.Fprintf(out, "Cluster %s runs on %s, with its state in %s.\nUser %s, password %s. End it with Ctrl-C.\n",
		ready[notifyCluster], addr, d.dir, d.user, d.password)
	login := strings.ReplaceAll(d.user+"%"+d.password, "'", `'\''`)
	if ready[notifyEPM] == "135" {
		fmt.Fprintf(out, `To try, in another terminal:

  export CLUSCTL_HOST= CLUSCTL_USER= CLUSCTL_PASSWORD= CLUSCTL_PROFILE=%[3]s
  %[4]s status
  rpcclient 'ncacn_ip_tcp:%[1]s[seal,ntlm]' -U '%[2]s' -c clusapi_get_cluster_name
  rpcclient 'ncacn_ip_tcp:%[1]s[seal,spnego]' -U '%[2]s' -c clusapi_get_cluster_version2
  smbtorture 'ncacn_ip_tcp:%[1]s[seal]' -U '%[2]s' rpc.clusapi.cluster.GetClusterName
`, addr, login, d.profile(), clusctlPath())
	} else {
		fmt.Fprintf(out, `Port 135 takes root or CAP_NET_BIND_SERVICE, so the endpoint mapper is on port %[3]s, where rpcclient
and Windows do not look for it. To try, in another terminal, with clients that take another port:

  export CLUSCTL_HOST= CLUSCTL_USER= CLUSCTL_PASSWORD= CLUSCTL_PROFILE=%[5]s
  %[6]s status
  smbtorture 'ncacn_ip_tcp:%[1]s[%[4]s,seal]' -U '%[2]s' rpc.clusapi.cluster.GetClusterName
`, addr, login, ready[notifyEPM], ready[notifyRPC], d.profile(), clusctlPath())
	}
	fmt.Fprintln(out)
	for i, r := range d.ready[1:] {
		a := addr
		for range i + 1 {
			a = a.Next()
		}
		fmt.Fprintf(out, "NODE node=NODE%d address=%s epm=%s rpc=%s dir=%s\n", i+2, a, r[notifyEPM], r[notifyRPC], d.running[i+1].dir)
	}
	fmt.Fprintf(out, "READY cluster=%s node=NODE1 address=%s epm=%s rpc=%s dir=%s\n",
		ready[notifyCluster], addr, ready[notifyEPM], ready[notifyRPC], d.dir)
}
