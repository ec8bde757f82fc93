//go:build system || long

package console

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"testing"

	"clusd/conformance/nodes"
	"clusd/internal/api/clones"
	"clusd/internal/api/control"
	"clusd/internal/api/postgres"
	"clusd/internal/frontend/ops"
	"clusd/internal/testkit/need"
	"clusd/opnums/client"
)

func TestMain(m *testing.M) { os.Exit(nodes.Main(m)) }

const (
	port = 3347
	// The accounts with full and with read access. Their password is nodes.Password. Unlike
	// nodes.User they belong to the cluster, so their sessions are valid on every node.
	admin, reader = "admin", "reader"
	// coreGroup holds the cluster's address.
	coreGroup = "Cluster Group"
)

// start forms a cluster of three nodes with both accounts. It returns the cluster, and a
// browser that shows the login page at the cluster's address.
func start(tb testing.TB) (*nodes.Cluster, *browser) {
	tb.Helper()
	const administrators, users = "S-1-5-32-544", "S-1-5-32-545"
	need.Programs(tb, "/usr/lib/postgresql/15/bin/initdb", "pgbackrest")
	driver := buildDriver(tb)
	address := nodes.Free(0, 100)
	c := nodes.Start(tb, nodes.Options{
		Config:    fmt.Sprintf("http:\n  port: %d\nresources:\n  ocf_dir: %s\n", port, agentDir(tb)),
		OwnMounts: true,
		Furnish:   "mount -t tmpfs -o mode=755 run /run && mount -t tmpfs -o mode=755 data /var/lib/postgresql", // each node has its own state
		Form:      []string{"--ip", address.String()},
	})
	for user, group := range map[string]string{admin: administrators, reader: users} {
		nodes.Wait(tb, func() error {
			_, err := c.Nodes[0].Clusd(nodes.Password+"\n", "user", "add", user, "--cluster", "--group", group)
			return err
		})
	}
	c.Must(tb, func(cl *client.Client) error { return cl.SetAccess(users, client.AccessRead, false) })
	c.WaitOnline(tb, coreGroup, nil)
	nodes.Wait(tb, func() error { return c.ThreeVotes(tb.Context()) })
	return c, startBrowser(tb, c.Network, driver, fmt.Sprintf("https://%s:%d/", address.Addr(), port))
}

// agentDir returns a directory that has only the OCF agent Stateful, because loading all is slow.
func agentDir(tb testing.TB) string {
	tb.Helper()
	const agent = "/usr/lib/ocf/resource.d/heartbeat/Stateful"
	need.Programs(tb, agent)
	dir := tb.TempDir()
	if err := errors.Join(os.Mkdir(dir+"/heartbeat", 0o755), os.Symlink(agent, dir+"/heartbeat/Stateful")); err != nil {
		tb.Fatal(err)
	}
	return dir
}

// createClone creates a promotable clone, which is offline.
func createClone(tb testing.TB, c *nodes.Cluster, name string) {
	tb.Helper()
	in, err := json.Marshal(clones.Change{Verb: clones.Create, Name: name, Type: "ocf:heartbeat:Stateful", PromotedMax: 1})
	if err != nil {
		tb.Fatal(err)
	}
	c.Must(tb, func(cl *client.Client) error {
		_, err := cl.Cluster().Control(control.ChangeClone.Code, in)
		return err
	})
}

// backUpDatabase gives a database a repository, and returns that once it has a backup.
func backUpDatabase(tb testing.TB, c *nodes.Cluster, name string) string {
	tb.Helper()
	dir, err := os.MkdirTemp(nodes.Dir(), "backups") //nolint:usetesting // the account postgres must reach it
	if err = errors.Join(err, nodes.Command("", "chown", "postgres", dir)); err != nil {
		tb.Fatal(err)
	}
	policy := postgres.BackupPolicy{Name: name, Repository: postgres.Repository{Location: dir}}
	c.Must(tb, func(cl *client.Client) error { return ops.Call(cl, control.SetDatabaseBackup, policy, new(int)) })
	nodes.Wait(tb, func() error {
		var list postgres.BackupList
		c.Must(tb, func(cl *client.Client) error { return ops.Call(cl, control.ListDatabaseBackups, name, &list) })
		if len(list.Backups) == 0 {
			return errors.New("there is no backup")
		}
		return nil
	})
	return dir
}

// application returns a resource that runs a command.
func application(name, command string) nodes.Resource {
	return nodes.Resource{
		Name: name, Type: "Generic Application",
		Properties: []string{"CommandLine=" + command, "CurrentDirectory=/"},
	}
}
