//go:build system || long

package clients

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"clusd/internal/testkit/testnode"
)

// demo is the cluster that the tests share.
var demo *cluster

// cluster is a running clusd dev.
type cluster struct {
	address, epm, rpc string // ports in decimal
	dir               string
	cmd               *exec.Cmd
	dev               *testnode.Cluster
}

const (
	clusterName = "DEMO"
	nodeName    = "NODE1"
	user        = "admin"
	password    = "Pa$$w0rd-1"
)

// The directories of the agents that the documents use. Most clusters get only a few agents.
const (
	allAgents   = "/usr/lib/ocf/resource.d"
	fenceAgents = "/usr/sbin"
)

func TestMain(m *testing.M) {
	code, err := runTests(m)
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		code = 1
	}
	os.Exit(code)
}

// runTests is the body of TestMain, so that its cleanup can be deferred.
func runTests(m *testing.M) (code int, err error) {
	if err = checkTools(); err != nil {
		return 1, err
	}
	dir, err := os.MkdirTemp("", "clusd-clients-")
	if err != nil {
		return 1, err
	}
	defer os.RemoveAll(dir)
	bin, err := testnode.Build(dir, "clusd")
	if err != nil {
		return 1, err
	}
	demo, err = startCluster(bin, filepath.Join(dir, "state"), 1, "--version2", "--ocf-dir", allAgents, "--fence-dir", fenceAgents)
	if err != nil {
		return 1, err
	}
	defer func() {
		if stopErr := demo.stop(); stopErr != nil && err == nil {
			err = stopErr
		}
		if code != 0 || err != nil {
			log, _ := os.ReadFile(filepath.Join(demo.dir, "node1", "clusd.log"))
			fmt.Fprintf(os.Stderr, "--- log of the node\n%s", log[max(0, len(log)-8000):])
		}
	}()
	return m.Run(), nil
}

// checkTools names the Debian packages whose programs are missing.
func checkTools() error {
	var missing []string
	for _, t := range []struct{ file, debian string }{
		{"/usr/bin/rpcclient", "smbclient"},
		{"/usr/bin/smbtorture", "samba-testsuite"},
		{"/usr/bin/tshark", "tshark"},
		{allAgents, "resource-agents"},
		{fenceAgents + "/fence_ipmilan", "fence-agents"},
		{"/usr/bin/text2pcap", "wireshark-common"},
		{"/usr/lib/python3/dist-packages/impacket", "python3-impacket"},
	} {
		if _, err := os.Stat(t.file); err != nil {
			missing = append(missing, t.debian)
		}
	}
	if len(missing) > 0 {
		return fmt.Errorf("missing Debian packages; as root: apt-get install -y %s", strings.Join(missing, " "))
	}
	return nil
}

// loopback returns the loopback address with the given last byte. The other bytes derive from the
// process ID, so that concurrent runs use different addresses.
func loopback(host int) string {
	pid := os.Getpid()
	return fmt.Sprintf("127.%d.%d.%d", 100+pid>>8%100, 1+pid%250, host)
}

// startCluster runs clusd dev and returns when it is ready. The first node's address is
// loopback(host), and the other nodes use the following addresses.
func startCluster(bin, dir string, host int, args ...string) (*cluster, error) {
	agents, err := testnode.FewAgents(dir + "-agents")
	if err != nil {
		return nil, err
	}
	args = append(append(agents, args...), "--dir", dir, "--user", user, "--password", password, "--addr", loopback(host))
	dev, err := testnode.Launch(exec.Command(bin, append([]string{"dev"}, args...)...))
	if err != nil {
		return nil, err
	}
	first := dev.Nodes[0]
	if first.EPM != "135" {
		err = errors.New("these tests need port 135: run them as root, or allow it with sysctl net.ipv4.ip_unprivileged_port_start=135")
		return nil, errors.Join(err, dev.Stop())
	}
	return &cluster{address: first.Address, epm: first.EPM, rpc: first.RPC, dir: dir, cmd: dev.Cmd, dev: dev}, nil
}

// stop stops the cluster, and requires a successful exit.
func (c *cluster) stop() error { return c.dev.Stop() }

// binding is a Samba binding string of the RPC interfaces.
func (c *cluster) binding(options ...string) string { return binding(c.address, options...) }

func binding(address string, options ...string) string {
	return fmt.Sprintf("ncacn_ip_tcp:%s[%s]", address, strings.Join(options, ","))
}

// patience is the timeout for anything that must happen.
const patience = 2 * time.Minute

// output runs a client and returns its combined output and its error.
func output(t *testing.T, name string, args ...string) (string, error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.Env = append(os.Environ(), "LC_ALL=C.UTF-8", "PYTHONDONTWRITEBYTECODE=1", "HOME="+t.TempDir())
	out, err := cmd.CombinedOutput()
	if ctx.Err() != nil {
		t.Fatalf("%s %s did not finish within %s:\n%s", name, strings.Join(args, " "), patience, out)
	}
	return string(out), err
}

// wantLines checks that each of want is in out.
func wantLines(t *testing.T, out string, want ...string) {
	t.Helper()
	for _, w := range want {
		if !strings.Contains(out, w) {
			t.Errorf("no %q in:\n%s", w, out)
		}
	}
}
