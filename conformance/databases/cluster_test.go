//go:build system || long

package databases

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"clusd/conformance/nodes"
	"clusd/internal/api/clones"
	"clusd/internal/testkit/need"
)

const agents = "/usr/lib/ocf/resource.d/heartbeat/"

// installed are the agents that the nodes have. Listing all of Debian's takes long.
var installed = []string{"pgsql", "pgsqlms", "redis", "galera", "mariadb", "Stateful"}

// furnish gives a node its name, and its own database directories and logs, which survive a crash.
// The last argument of the node's command is its configuration file.
const furnish = `for config; do :; done
own=$(dirname $config)/own
for dir in /etc/postgresql /var/lib/postgresql /var/log/postgresql /etc/redis /var/lib/redis /var/log/redis \
	/etc/mysql /var/lib/mysql; do
	test -d $own$dir || {
		mkdir -p $own$dir && chown --reference=$dir $own$dir && chmod --reference=$dir $own$dir
		case $dir in /etc/redis | /etc/mysql) cp -a $dir/. $own$dir;; esac
	}
	mount --bind $own$dir $dir
done
printf '127.0.0.1 localhost\n10.79.0.1 node1\n10.79.0.2 node2\n10.79.0.3 node3\n' >$own/hosts
printf 'passwd: files\ngroup: files\nshadow: files\nhosts: files\n' >$own/nsswitch.conf
mount --bind $own/hosts /etc/hosts
mount --bind $own/nsswitch.conf /etc/nsswitch.conf
mount -t tmpfs shm /dev/shm
mount --rbind $own/var/log /var/log
install -d -o postgres /run/postgresql
install -d -o mysql /run/mysqld
name=$(basename $(dirname $config) | tr A-Z a-z)
set -- unshare --ipc --uts sh -c 'hostname $0 && exec "$@"' $name "$@"`

// cluster is three nodes that have the agents of the databases.
type cluster struct {
	*nodes.Cluster
	clusctl string
	port    string // of the endpoint mapper, with its colon; "" for the default
}

func start(tb testing.TB, o nodes.Options) *cluster {
	tb.Helper()
	c, config := prepare(tb)
	o.Interconnects, o.OwnMounts, o.Stay, o.Config = 1, true, true, config
	o.Furnish = "mount -t tmpfs -o mode=755 run /run\n" + furnish
	c.Cluster = nodes.Start(tb, o)
	tb.Cleanup(func() { c.keepLogs(tb) })
	return c
}

// prepare returns a cluster without nodes, and the configuration that gives them the agents.
func prepare(tb testing.TB) (c *cluster, config string) {
	tb.Helper()
	need.Programs(tb, psql, "pg_createcluster", "redis-server", "mariadbd")
	dir, err := os.MkdirTemp(nodes.Dir(), "ocf") //nolint:usetesting // it must outlive the nodes
	if err == nil {
		err = os.Mkdir(dir+"/heartbeat", 0o755)
	}
	for _, name := range installed {
		need.Programs(tb, agents+name)
		if err == nil {
			err = os.Symlink(agents+name, dir+"/heartbeat/"+name)
		}
	}
	c = &cluster{}
	if err == nil {
		c.clusctl, err = nodes.Clusctl()
	}
	if err != nil {
		tb.Fatal(err)
	}
	return c, fmt.Sprintf("resources:\n  ocf_dir: %s\n", dir)
}

// keepLogs saves the output of the agents and the logs of the databases if the test has failed.
func (c *cluster) keepLogs(tb testing.TB) {
	tb.Helper()
	for _, n := range c.Nodes {
		for _, dir := range []string{n.StateDir() + "/output", n.Dir + "/own/var/log"} {
			if !tb.Failed() {
				return
			}
			if err := os.CopyFS(filepath.Join(nodes.Kept(tb), n.Name+"-"+filepath.Base(dir)), os.DirFS(dir)); err != nil {
				tb.Log(err)
			}
		}
	}
}

// shell runs commands on a node, as its administrator would.
func (c *cluster) shell(n *nodes.Node, script string) (string, error) {
	return nodes.Output("", "nsenter", "--target", fmt.Sprint(n.Process()), "--mount", "--net", "--ipc", "--uts", "env",
		"PATH="+filepath.Dir(c.clusctl)+":/usr/sbin:/usr/bin:/sbin:/bin",
		"CLUSCTL_HOST="+n.Address()+c.port, "CLUSCTL_USER="+nodes.User, "CLUSCTL_PASSWORD="+nodes.Password, "bash", "-ec", script)
}

func (c *cluster) run(n *nodes.Node, script string) error {
	_, err := c.shell(n, script)
	return err
}

// apply applies a manifest once the nodes have published their resource types.
func (c *cluster) apply(manifest string) error {
	err := poll(func() error {
		return c.run(c.Nodes[0], fmt.Sprint(`test $(clusctl type list -o name | grep -cE '^(ocf:|OCF Promotion)') = `, len(installed)+1))
	})
	if err != nil {
		return err
	}
	return c.run(c.Nodes[0], "clusctl apply --yes -f - <<'END'\n"+manifest+"END")
}

// show returns the state of a clone as a node reports it.
func (c *cluster) show(asked *nodes.Node, name string) (clone clones.Clone, err error) {
	out, err := c.shell(asked, "clusctl clone show -o json "+name)
	if err == nil {
		err = json.Unmarshal([]byte(out), &clone)
	}
	return clone, err
}

func (c *cluster) node(name string) *nodes.Node {
	for _, n := range c.Nodes {
		if strings.EqualFold(n.Name, name) {
			return n
		}
	}
	return nil
}

// guide is a page of docs/, with the addresses of the test's network.
type guide struct {
	tb   testing.TB
	text string
}

func readGuide(tb testing.TB, name string) guide {
	tb.Helper()
	text, err := os.ReadFile("../../docs/" + name)
	if err != nil {
		tb.Fatal(err)
	}
	return guide{tb, strings.ReplaceAll(string(text), "192.0.2.", "10.79.0.")}
}

// block returns the code block with the given info string. Without one, the test fails.
func (g guide) block(info string) string {
	m := regexp.MustCompile("(?ms)^```" + regexp.QuoteMeta(info) + "\n(.*?)^```$").FindStringSubmatch(g.text)
	if m == nil {
		g.tb.Errorf("the guide has no block %q", info)
		return "false\n"
	}
	return m[1]
}

// on returns the shell commands that the page shows for a machine.
func (g guide) on(machine string) string { return g.block("sh " + machine) }
