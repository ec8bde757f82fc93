//go:build system || long

package agent_test

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"golang.org/x/sys/unix"

	"clusd/internal/api/postgres"
	"clusd/internal/host/blockdev"
	"clusd/internal/testkit/need"
	"clusd/internal/workload/postgres/agent"
)

// This file has what clients and administrators do to a database.

// ledger knows the rows of the table orders whose commits were acknowledged.
type ledger struct {
	mu           sync.Mutex // guards what follows
	last         int
	acknowledged []string
}

func (l *ledger) next() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.last++
	return strconv.Itoa(l.last)
}

func (l *ledger) add(id string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.acknowledged = append(l.acknowledged, id)
}

// forget excuses the loss of a row.
func (l *ledger) forget(id string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.acknowledged = slices.DeleteFunc(l.acknowledged, func(other string) bool { return other == id })
}

func (l *ledger) list() []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.acknowledged)
}

// connect logs on as the superuser. options override parts of the connection string.
func (n *node) connect(ctx context.Context, options string) (*pgconn.PgConn, error) {
	config, err := pgconn.ParseConfig(fmt.Sprintf("host=%s port=%d user=%s dbname=postgres %s", n.address, n.port, postgres.Superuser, options))
	if err != nil {
		return nil, err
	}
	config.Password = password
	return pgconn.ConnectConfig(ctx, config)
}

// queryWith runs statements in a new session, and returns the first value of the last result.
func (n *node) queryWith(options, sql string) (string, error) {
	ctx, cancel := context.WithTimeout(n.c.t.Context(), waitTime)
	defer cancel()
	conn, err := n.connect(ctx, options)
	if err != nil {
		return "", err
	}
	defer conn.Close(ctx)
	results, err := conn.Exec(ctx, sql).ReadAll()
	if err != nil {
		return "", fmt.Errorf("%s on %s: %w", sql, n.name, err)
	}
	if rows := results[len(results)-1].Rows; len(rows) > 0 {
		return string(rows[0][0]), nil
	}
	return "", nil
}

func (n *node) query(sql string) (string, error) { return n.queryWith("", sql) }

// exec is query for statements that must succeed.
func (n *node) exec(sql string) string {
	n.c.t.Helper()
	value, err := n.query(sql)
	n.c.must(err)
	return value
}

// awaitValue waits until a query returns a value.
func (n *node) awaitValue(sql, want string) {
	n.c.t.Helper()
	n.c.wait(func() error {
		got, err := n.query(sql)
		if err == nil && got != want {
			return fmt.Errorf("%s on %s returns %q, want %q", sql, n.name, got, want)
		}
		return err
	})
}

// writable reports whether a client could write now.
func (n *node) writable() bool {
	recovering, err := n.query("select pg_is_in_recovery()")
	return err == nil && recovering == "f"
}

// commit adds a row that must never be lost, and returns its ID.
func (n *node) commit() string {
	n.c.t.Helper()
	id := n.c.rows.next()
	n.exec("insert into orders values (" + id + ")")
	n.c.rows.add(id)
	return id
}

// commitLocally adds a row without waiting for a standby, and returns its ID. A failover may lose it.
func (n *node) commitLocally() string {
	n.c.t.Helper()
	id := n.c.rows.next()
	n.exec("set synchronous_commit = local; insert into orders values (" + id + ")")
	return id
}

func (n *node) hasRow(id string) bool {
	n.c.t.Helper()
	return n.exec("select count(*) from orders where id = "+id) == "1"
}

// checkRows returns an error if the server lacks an acknowledged row.
func (n *node) checkRows() error {
	ids := n.c.rows.list()
	if len(ids) == 0 {
		return nil
	}
	missing, err := n.query("select array(select unnest(array[" + strings.Join(ids, ",") + "]) except select id from orders)")
	if err == nil && missing != "{}" {
		return fmt.Errorf("%s lacks the acknowledged rows %s", n.name, missing)
	}
	return err
}

// load commits rows on a node until its session ends. It returns when some rows are acknowledged.
// The function that it returns waits for the end.
func (n *node) load() (wait func()) {
	n.c.t.Helper()
	ctx, before := n.c.t.Context(), len(n.c.rows.list())
	conn, err := n.connect(ctx, "")
	n.c.must(err)
	var wg sync.WaitGroup
	wg.Go(func() {
		defer conn.Close(ctx)
		for {
			id := n.c.rows.next()
			if _, failed := conn.Exec(ctx, "insert into orders values ("+id+")").ReadAll(); failed != nil {
				return
			}
			n.c.rows.add(id)
			time.Sleep(2 * time.Millisecond) // paces the load
		}
	})
	n.c.t.Cleanup(wg.Wait)
	n.c.wait(func() error {
		if count := len(n.c.rows.list()) - before; count < 10 {
			return fmt.Errorf("%s has acknowledged only %d rows", n.name, count)
		}
		return nil
	})
	return wg.Wait
}

// tool returns a program of the installation that the instances use, to run as PostgreSQL's account.
func tool(program string, args ...string) *exec.Cmd {
	path := fmt.Sprintf("/usr/lib/postgresql/%d/bin/%s", agent.Survey(cloneName, "any", nil).Major, program)
	cmd := exec.Command("setpriv", append([]string{"--reuid", postgres.DefaultUser, "--regid", postgres.DefaultUser, "--init-groups", path}, args...)...)
	cmd.Dir = "/"
	return cmd
}

// template returns a stopped database with the table orders, which has the row 0. Copying it costs
// far less than initdb, and so do its small files of WAL. It ends with the tests' own /run.
var template = sync.OnceValues(func() (string, error) {
	const dir = "/run/template"
	create := tool("postgres", "--single", "-D", dir, "postgres")
	create.Stdin = strings.NewReader("create table orders as select 0 as id\n")
	// With mmap, a server that is killed leaves nothing in /dev/shm.
	tune := exec.Command("tee", "--append", dir+"/postgresql.conf")
	tune.Stdin = strings.NewReader("max_connections = 20\ndynamic_shared_memory_type = mmap\n")
	for _, cmd := range []*exec.Cmd{
		makeDirectory(dir),
		tool("initdb", "--pgdata", dir, "--data-checksums", "--locale=C.UTF-8", "--wal-segsize=1", "--auth=reject"),
		tune,
		create,
	} {
		if out, err := cmd.CombinedOutput(); err != nil {
			return "", fmt.Errorf("%s: %w\n%s", cmd, err, out)
		}
	}
	return dir, nil
})

// installTemplate puts a copy of the template into the data directory.
func (n *node) installTemplate() {
	n.c.t.Helper()
	dir, err := template()
	n.c.must(err)
	n.c.mkdir(n.name)
	n.c.run(exec.Command("cp", "--archive", dir, n.dir))
	n.c.rows.add("0")
}

func makeDirectory(path string) *exec.Cmd {
	return exec.Command("install", "--directory", "--owner", postgres.DefaultUser, "--group", postgres.DefaultUser, path)
}

// mkdir creates a directory of PostgreSQL's account on the cluster's disk.
func (c *cluster) mkdir(name string) string {
	c.t.Helper()
	path := filepath.Join(c.dir, name)
	c.run(makeDirectory(path))
	return path
}

// useDisk gives the node an ext4 file system. The function that it returns crashes the node, and
// drops all that was not synced.
func (n *node) useDisk() (losePower func()) {
	c, disk := n.c, n.c.mkdir(n.name)
	c.t.Helper()
	need.Programs(c.t, "mkfs.ext4")
	c.run(exec.Command("mkfs.ext4", "-q", disk+".img", "512M"))
	c.run(exec.Command("mount", disk+".img", disk))
	return func() {
		c.t.Helper()
		n.crash()
		f, err := os.Open(disk)
		c.must(err)
		c.must(blockdev.ShutDown(f))
		c.must(f.Close())
		c.run(exec.Command("umount", disk))
		c.run(exec.Command("mount", disk+".img", disk))
	}
}

// kept returns the directory that the node has set aside for good.
func (n *node) kept() string {
	n.c.t.Helper()
	path := n.report().Kept
	if path == "" {
		n.c.t.Fatalf("%s has kept no directory", n.name)
	}
	return path
}

// checkKept checks that a row can be saved from the kept directory.
func (n *node) checkKept(id string) {
	n.c.t.Helper()
	kept := n.kept()
	n.c.must(os.RemoveAll(filepath.Join(kept, "standby.signal")))
	single := tool("postgres", "--single", "-D", kept, "postgres")
	single.Stdin = strings.NewReader("select 'row ' || id from orders\n")
	if out := n.c.run(single); !strings.Contains(out, `"row `+id+`"`) {
		n.c.t.Fatalf("%s lacks the row %s:\n%s", kept, id, out)
	}
}

// snapshot copies the data directory of an isolated node. The function that it returns rolls the
// directory back to the copy.
func (n *node) snapshot() (rollBack func()) {
	n.c.t.Helper()
	saved := n.dir + ".snapshot"
	n.c.must(n.scope.Signal(unix.SIGSTOP))
	n.c.run(exec.Command("cp", "--archive", n.dir, saved))
	n.c.must(n.scope.Signal(unix.SIGCONT))
	return func() {
		n.c.t.Helper()
		n.c.must(os.RemoveAll(n.dir))
		n.c.must(os.Rename(saved, n.dir))
	}
}

// writeFile puts a file of PostgreSQL's account into the data directory.
func (n *node) writeFile(name, text string) {
	n.c.t.Helper()
	path := filepath.Join(n.dir, name)
	n.c.must(os.WriteFile(path, []byte(text), 0o600))
	n.c.run(exec.Command("chown", "--reference", n.dir, path))
}

func (n *node) checkFile(name, want string) {
	n.c.t.Helper()
	if got, err := os.ReadFile(filepath.Join(n.dir, name)); err != nil || string(got) != want {
		n.c.t.Fatalf("%s of %s has %q, want %q: %v", name, n.name, got, want, err)
	}
}
