//go:build system || long

package postgresql

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"clusd/conformance/internal/rig"
	"clusd/conformance/nodes"
	"clusd/internal/api/clones"
	"clusd/internal/api/postgres"
	"clusd/internal/api/timing"
	"clusd/internal/testkit/need"
	"clusd/internal/testkit/sequence"
)

// The database of every test.
const (
	name     = "pg"
	role     = name + "-primary"
	floating = "10.79.0.100"
)

// parameters returns the property with the given settings. Its other settings keep the servers
// cheap, and the WAL that a rewind copies short.
func parameters(settings ...string) string {
	for _, small := range []string{"shared_buffers=16MB", "max_connections=50", "autovacuum=off", "wal_keep_size=64MB", "min_wal_size=32MB", "max_wal_size=128MB"} {
		if key, _, _ := strings.Cut(small, "="); !assigns(settings, key) {
			settings = append(settings, small)
		}
	}
	return postgres.PropParameters + "=" + strings.Join(settings, ",")
}

func assigns(list []string, key string) bool {
	return slices.ContainsFunc(list, func(item string) bool { return strings.HasPrefix(item, key+"=") })
}

// Directories of PostgreSQL's programs.
const (
	debianPrograms  = "/usr/lib/postgresql/15/bin"
	mountedPrograms = "/run/programs/bin" // where a node sees options.programs
)

// furnish gives a node its own directories of PostgreSQL below $own, which outlast a loss of power.
// Its /run does not, and /dev/shm is in there.
const furnish = `for dir in /etc/postgresql /var/lib/postgresql /var/log/postgresql; do
	install -d -o postgres -g postgres $own$dir
	mount --bind $own$dir $dir
done
install -d -m 1777 /run/shm
mount --bind /run/shm /dev/shm
install -d -m 2775 -o postgres -g postgres /run/postgresql
set -- unshare --ipc "$@"
`

// options configure a cluster. The zero value is three nodes with Debian's programs.
type options struct {
	nodes    int           // two have a witness
	timing   string        // a profile; without one, the lease is that of lease
	lease    time.Duration // the default is short, but outlasts a busy moment
	programs string        // a directory named bin
	onDisk   bool          // the data has a disk of its own, where a loss of power drops what was not synced
	config   string        // extra lines for the configuration files
	furnish  string        // commands that run on a node before clusd; all nodes see the directory $shared
	release  string        // the binary of clusd that the nodes begin with

	networks   int  // see sequence.Shape
	quarantine bool // see nodes.FaultOptions
}

func (o options) shape() sequence.Shape {
	s := sequence.Shape{Nodes: cmp.Or(o.nodes, 3), Timing: cmp.Or(o.timing, timing.Fast), Networks: o.networks}
	if s.Nodes == 2 {
		s.Witness = sequence.MachineWitness
	}
	return s
}

// mountPrograms returns the commands that provide mountedPrograms. The account postgres may be unable
// to reach the original.
func (o options) mountPrograms() string {
	return fmt.Sprintf("mkdir -p %s; mount --bind -o ro '%s' %[1]s\n", filepath.Dir(mountedPrograms), filepath.Dir(filepath.Clean(o.programs)))
}

const defaultLease = 2500 * time.Millisecond

// cluster is a set of nodes that can run PostgreSQL, and the clients of its database.
type cluster struct {
	*rig.Rig
	client
	tb      testing.TB
	options options
	memory  string // has a tmpfs for each machine
}

// start returns a cluster whose database is whole and has clients. more are arguments for its
// creation.
func start(tb testing.TB, o options, more ...string) *cluster {
	tb.Helper()
	c := form(tb, o)
	c.create(more...)
	c.serve()
	return c
}

// form returns a healthy cluster without a database.
func form(tb testing.TB, o options) *cluster {
	tb.Helper()
	c := boot(tb, o)
	c.await(c.CheckVoters)
	c.await(func() error { return c.ask("type", "show", postgres.Type) })
	c.await(func() error { return c.ask("status") })
	return c
}

func boot(tb testing.TB, o options) *cluster {
	tb.Helper()
	o.programs = cmp.Or(o.programs, os.Getenv("PROGRAMS"))
	need.Programs(tb, debianPrograms+"/psql", cmp.Or(o.programs, debianPrograms)+"/initdb", "nsenter", "unshare")
	need.Files(tb, "/etc/postgresql", "/var/lib/postgresql", "/var/log/postgresql")
	c := &cluster{tb: tb, options: o, memory: newMemory(tb, o.shape().Nodes+1)}
	// The last argument of a node's command is its configuration file.
	script := "for config; do :; done\nshared=" + c.memory + "\nown=$shared/$(basename $(dirname $config))\n"
	if o.onDisk {
		script += "own=$(dirname $config)/data\n"
	}
	if o.programs != "" {
		script += o.mountPrograms()
	}
	names := rig.Names{Clone: name, Group: func(n int) string { return clones.InstanceName(name, fmt.Sprint("NODE", n)) }}
	c.Rig = rig.Start(tb, o.shape(), names, nodes.FaultOptions{
		Furnish: script + o.furnish + furnish, Config: o.config, Quarantine: o.quarantine, DataDisks: o.onDisk, Program: o.release,
	})
	c.dial, c.network = c.Members[0].DialContext, c.Cluster.Network
	tb.Cleanup(func() {
		c.running.Wait()
		if tb.Failed() {
			c.keepEvidence()
		}
	})
	if o.timing == "" {
		const heartbeat = 250 * time.Millisecond
		c.must("cluster", "set", fmt.Sprint("SameSubnetThreshold=", int(cmp.Or(o.lease, defaultLease)/heartbeat)))
	}
	return c
}

// newMemory returns a directory with a tmpfs for each of NODE1, NODE2 and so on.
func newMemory(tb testing.TB, count int) string {
	tb.Helper()
	top, err := os.MkdirTemp(nodes.Dir(), "pg") //nolint:usetesting // nodes.Sweep looks for mounts there
	if err != nil {
		tb.Fatal(err)
	}
	for i := range count {
		dir := fmt.Sprint(top, "/NODE", i+1)
		if err = errors.Join(os.Mkdir(dir, 0o755), unix.Mount("data", dir, "tmpfs", 0, "mode=755,size="+memorySize)); err != nil {
			tb.Fatal(err)
		}
		tb.Cleanup(func() { // removing the mount point also removes its copies in other namespaces
			if failed := errors.Join(unix.Unmount(dir, unix.MNT_DETACH), os.Remove(dir)); failed != nil {
				tb.Error(failed)
			}
		})
	}
	return top
}

const memorySize = "3g"

// own returns the path by which the test reaches a file below one of a node's own directories.
func (c *cluster) own(m *rig.Member, path string) string {
	if c.options.onDisk {
		return m.DataDisk.Dir + path
	}
	return c.memory + "/" + m.Name + path
}

// data returns the path by which the test reaches the data directory of a node.
func (c *cluster) data(m *rig.Member) string { return c.own(m, postgres.DefaultDirectory(name)) }

func (c *cluster) check(errs ...error) {
	c.tb.Helper()
	if err := errors.Join(errs...); err != nil {
		c.tb.Fatal(err)
	}
}

// patience limits each wait. PATIENCE=20s shortens a run that fails.
func patience() time.Duration {
	if d, err := time.ParseDuration(os.Getenv("PATIENCE")); err == nil {
		return d
	}
	return nodes.Patience
}

// poll waits for a condition that takes programs to check. It leaves most of the time to the nodes.
func poll(cond func() error) error {
	return nodes.Poll(context.Background(), patience(), func() error {
		began := time.Now()
		err := cond()
		if err != nil {
			time.Sleep(min(3*time.Since(began), 300*time.Millisecond))
		}
		return err
	})
}

func (c *cluster) await(cond func() error) {
	c.tb.Helper()
	c.check(poll(cond))
}

// ask runs a command of clusctl that answers at once.
func (c *cluster) ask(args ...string) error { return c.Run(rig.CheckTimeout, "", args...) }

// must runs a command of clusctl that must succeed, and returns its output.
func (c *cluster) must(args ...string) string {
	c.tb.Helper()
	out, err := c.Output(patience(), "", args...)
	c.check(err)
	return out
}

// creation returns the arguments that create the database.
func (c *cluster) creation(more ...string) []string {
	args := []string{"postgres", "create", name, "--address", floating + "/24"}
	if !assigns(more, postgres.PropParameters) {
		args = append(args, parameters())
	}
	if c.options.programs != "" && !assigns(more, postgres.PropBinDirectory) {
		args = append(args, postgres.PropBinDirectory+"="+mountedPrograms)
	}
	return append(args, more...)
}

// create creates the database, and returns the printed line that connects to it. The clients get
// the password of that line.
func (c *cluster) create(more ...string) string {
	c.tb.Helper()
	out := c.must(c.creation(more...)...)
	for line := range strings.Lines(out) {
		if line = strings.TrimSpace(line); strings.HasPrefix(line, "PGPASSWORD=") || strings.HasPrefix(line, "psql ") {
			password, err := nodes.Output("", "bash", "-c", `psql() { printf %s "$PGPASSWORD"; }; `+line)
			c.check(err)
			if c.password == "" {
				c.password = password
			}
			return line
		}
	}
	c.tb.Fatalf("no line runs psql:\n%s", out)
	return ""
}

// shell runs commands on a node whose clusd runs.
func (c *cluster) shell(m *rig.Member, script string) (string, error) {
	return nodes.Output("", "nsenter", "--target", fmt.Sprint(m.Process()), "--mount", "--net", "--ipc",
		"env", "-i", "PATH=/usr/sbin:/usr/bin:/sbin:/bin", "bash", "-ec", script)
}

func (c *cluster) show() (v clones.Clone, err error) {
	out, err := c.Output(rig.CheckTimeout, "", "clone", "show", name, "-o", "json")
	if err == nil {
		err = json.Unmarshal([]byte(out), &v)
	}
	return v, err
}

// keepEvidence logs what an administrator would look at, and saves the output of the instances.
func (c *cluster) keepEvidence() {
	c.tb.Helper()
	commands := []string{"status", "clone show " + name, "why " + role}
	for _, m := range c.Members {
		instance := clones.InstanceName(name, m.Name)
		commands = append(commands, "why --resource "+instance, "resource logs --tail 30 "+instance)
		files, _ := filepath.Glob(c.data(m) + "*") // the pattern is valid
		c.tb.Logf("%s has %q", m.Name, files)
		if err := os.CopyFS(filepath.Join(nodes.Kept(c.tb), m.Name+"-output"), os.DirFS(m.StateDir()+"/output")); err != nil {
			c.tb.Log(err)
		}
	}
	for _, command := range commands {
		out, err := c.Output(3*time.Second, "", strings.Fields(command)...)
		if err != nil {
			c.tb.Log(err)
			continue
		}
		c.tb.Logf("clusctl %s\n%s", command, out)
	}
}
