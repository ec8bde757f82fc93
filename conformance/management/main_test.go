//go:build system || long

package management

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"

	"clusd/conformance/nodes"
	"clusd/opnums/client"
)

func TestMain(m *testing.M) { os.Exit(nodes.Main(m)) }

// The account that may read the cluster and not change it. Its password is nodes.Password.
const reader = "reader"

// python is Debian's interpreter, which finds Debian's modules.
const python = "/usr/bin/python3"

// managed is the setting that turns the endpoints on. Further keys of its section may follow.
const managed = "windows:\n  management: true\n"

// clusterAddress is the address of the cluster's name.
var clusterAddress = nodes.Free(0, 100)

// start forms a cluster with clusterAddress and the account reader. The defaults are two nodes and
// the configuration managed.
func start(tb testing.TB, o nodes.Options) *nodes.Cluster {
	tb.Helper()
	const users = "S-1-5-32-545"
	o.Nodes, o.Config = cmp.Or(o.Nodes, 2), cmp.Or(o.Config, managed)
	o.Form = append(o.Form, "--ip", clusterAddress.String())
	c := nodes.Start(tb, o)
	nodes.Wait(tb, func() error {
		_, err := c.Nodes[0].Clusd(nodes.Password+"\n", "user", "add", reader, "--group", users)
		return err
	})
	c.Must(tb, func(cl *client.Client) error { return cl.SetAccess(users, client.AccessRead, false) })
	c.WaitOnline(tb, "Cluster Group", nil)
	return c
}

// runClient runs a program in the clients' namespace with an empty home directory. It returns the
// combined output, which the error also contains.
func runClient(tb testing.TB, c *nodes.Cluster, input, name string, args ...string) (string, error) {
	tb.Helper()
	ctx, cancel := context.WithTimeout(tb.Context(), nodes.Patience)
	defer cancel()
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.Dir = tb.TempDir()
	cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "HOME=" + cmd.Dir, "LANG=C.UTF-8"}
	cmd.Stdin = strings.NewReader(input)
	var out []byte
	err := c.Network.Do(func() (err error) {
		out, err = cmd.CombinedOutput()
		return err
	})
	if err != nil {
		err = fmt.Errorf("%s: %w\n%s", name, err, out)
	}
	return string(out), err
}
