//go:build long

package postgresql

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"clusd/conformance/internal/rig"
	"clusd/conformance/nodes"
	"clusd/internal/api/clones"
	"clusd/internal/api/postgres"
)

// This file has the steps and checks that the cases of the long tier share.

// calm is how long a test watches for something that must not happen. The instances act twice a
// second.
const calm = 3 * time.Second

// awaitInstance waits until the function accepts the instance of a node. Its Database is never nil.
func (c *cluster) awaitInstance(m *rig.Member, is func(clones.Instance) bool) {
	c.tb.Helper()
	c.await(func() error {
		v, err := c.show()
		for _, i := range v.Instances {
			if i.Node != m.Name {
				continue
			}
			if i.Database = cmp.Or(i.Database, &postgres.Report{}); is(i) {
				return nil
			}
			return fmt.Errorf("the instance on %s is %s, and reports %s", m.Name, i.State, i.Database.Encode())
		}
		return errors.Join(err, fmt.Errorf("%s has no instance", m.Name))
	})
}

func (c *cluster) awaitState(m *rig.Member, want postgres.State) {
	c.tb.Helper()
	c.awaitInstance(m, func(i clones.Instance) bool { return i.Database.State == want })
}

// awaitWaiting waits until `why` says for which node the database waits. The node may be
// rebooting or up, so that either is said or the command that forces a promotion.
func (c *cluster) awaitWaiting(awaited *rig.Member) {
	c.tb.Helper()
	c.await(func() error {
		out, err := c.Output(rig.CheckTimeout, "", "why", role)
		advises := strings.Contains(out, "clone promote") || strings.Contains(out, "rebooting")
		for line := range strings.Lines(out) { // other lines have the history, which names many nodes
			if strings.Contains(line, "wait") && strings.Contains(strings.ToUpper(line), awaited.Name) && advises {
				return nil
			}
		}
		return errors.Join(err, fmt.Errorf("why does not name %s and the command that forces:\n%s", awaited.Name, out))
	})
}

// wantNoPrimary fails the test if a server has been writable since a time, or soon becomes so.
func (c *cluster) wantNoPrimary(since time.Time) {
	c.tb.Helper()
	time.Sleep(calm)
	if answers := c.primaries.Since(since); len(answers) > 0 {
		c.tb.Fatalf("%s was promoted", c.Members[answers[0].Value].Name)
	}
}

// awaitProblem waits until `clusctl status` reports a problem.
func (c *cluster) awaitProblem() {
	c.tb.Helper()
	c.await(func() error {
		const exitProblem = 6
		if err := c.ask("status"); rig.ExitCode(err) != exitProblem {
			return errors.Join(errors.New("status reports no problem"), err)
		}
		return nil
	})
}

// wantRefusal checks that the creation fails with all the given texts, and changes nothing.
func (c *cluster) wantRefusal(more []string, texts ...string) {
	c.tb.Helper()
	state := func() string {
		text := c.must("clone", "list", "-o", "name") + c.must("group", "list", "-o", "name") + c.must("resource", "list", "-o", "name")
		for _, m := range c.Members {
			files, _ := filepath.Glob(c.data(m) + "*") // the pattern is valid
			text += fmt.Sprintln(files)
		}
		return text
	}
	before, args := state(), c.creation(more...)
	err := c.Run(patience(), "", args...)
	if err == nil {
		c.tb.Fatal("the database was created")
	}
	_, printed, _ := strings.Cut(err.Error(), strings.Join(args, " "))
	for _, text := range texts {
		if !strings.Contains(printed, text) {
			c.tb.Fatalf("the refusal lacks %q: %v", text, err)
		}
	}
	if after := state(); after != before {
		c.tb.Fatalf("the refusal has changed\n%s\nto\n%s", before, after)
	}
}

// run runs commands on a node, which must succeed.
func (c *cluster) run(m *rig.Member, script string) {
	c.tb.Helper()
	_, err := c.shell(m, "cd /\n"+script)
	c.check(err)
}

// everywhere waits until a query yields the given text on all nodes.
func (c *cluster) everywhere(sql, want string) {
	c.tb.Helper()
	for _, m := range c.Members {
		c.await(func() error { return c.expect(m.Address(), sql, want) })
	}
}

// undisturbed returns a function that checks that the servers have neither restarted nor changed
// roles.
func (c *cluster) undisturbed(list ...*rig.Member) func() {
	c.tb.Helper()
	const life = "pg_postmaster_start_time() || ' standby ' || pg_is_in_recovery()"
	before := make([]string, len(list))
	for i, m := range list {
		c.check(c.query(m.Address(), "SELECT "+life, &before[i]))
	}
	return func() {
		c.tb.Helper()
		for i, m := range list {
			c.check(c.expect(m.Address(), life, before[i]))
		}
	}
}

// digest returns a hash of the names and contents of all files below a directory.
func (c *cluster) digest(dir string) string {
	c.tb.Helper()
	sum := sha256.New()
	c.check(filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		var content []byte
		if err == nil && entry.Type().IsRegular() {
			content, err = os.ReadFile(path)
		}
		sum.Write(fmt.Appendln(content, strings.TrimPrefix(path, dir)))
		return err
	}))
	return fmt.Sprintf("%x", sum.Sum(nil))
}

// token is a file by which a test recognizes a data directory after it was renamed.
const token = "pg_token" // a copy carries other names over

func (c *cluster) mark(m *rig.Member) {
	c.tb.Helper()
	c.check(os.WriteFile(filepath.Join(c.data(m), token), nil, 0o644), c.sync(m))
}

// wantMarked checks that the marked directory exists under its name plus one of the suffixes, which
// are patterns.
func (c *cluster) wantMarked(m *rig.Member, suffixes ...string) {
	c.tb.Helper()
	for _, suffix := range suffixes {
		if found, _ := filepath.Glob(c.data(m) + suffix + "/" + token); len(found) > 0 { // the pattern is valid
			_, err := os.Stat(filepath.Dir(found[0]) + "/global/pg_control")
			c.check(err)
			return
		}
	}
	c.tb.Fatalf("the old directory of %s has none of the suffixes %q", m.Name, suffixes)
}

// fill leaves no room and no reserve on the disk of a node's database. It returns the function that
// undoes that.
func (c *cluster) fill(m *rig.Member) func() {
	c.tb.Helper()
	resize := func(size string) error { return unix.Mount("", c.own(m, ""), "", unix.MS_REMOUNT, "size="+size) }
	nodes.Wait(c.tb, func() error { // it fails if a file has just grown
		var st unix.Statfs_t
		if err := errors.Join(os.RemoveAll(c.data(m)+"~reserve"), unix.Statfs(c.own(m, ""), &st)); err != nil {
			return err
		}
		return resize(fmt.Sprint(max(st.Blocks-st.Bfree, 1) * uint64(st.Bsize)))
	})
	return func() { c.check(resize(memorySize)) }
}

// forgetful are the parameters with which a primary soon drops the WAL of an absent standby.
func forgetful() string { return parameters("wal_keep_size=0", "max_slot_wal_keep_size=32MB") }

// switchWAL begins a new segment.
const switchWAL = "SELECT txid_current(), pg_switch_wal()"

// leaveBehind turns a standby off, marks its directory, and has the primary drop the WAL that it
// needs. The database must be forgetful.
func (c *cluster) leaveBehind(m *rig.Member) {
	c.tb.Helper()
	c.check(m.Service.PowerOff())
	c.mark(m)
	var needed string
	c.check(c.query(floating, "SELECT pg_walfile_name(pg_current_wal_lsn())", &needed))
	c.await(func() error {
		return errors.Join(c.query(floating, switchWAL), c.query(floating, "CHECKPOINT"),
			c.expect(floating, "SELECT min(name) > '"+needed+"' FROM pg_ls_waldir() WHERE length(name) = 24", "true"))
	})
}

// slowCopy starts a node that needs a copy, and returns when it has a part of it. The rest takes
// 20 s or more, unless the network is healed.
func (c *cluster) slowCopy(m *rig.Member) {
	c.tb.Helper()
	c.check(m.Host.Drop("tcp sport 5432 limit rate over 1 mbytes/second"), m.Service.Start())
	c.await(func() error {
		_, err := os.Stat(c.data(m) + "~copy/base")
		return err
	})
	c.awaitState(m, postgres.Copying)
}

// passRole switches over to a node unless it is the primary, and verifies the database.
func (c *cluster) passRole(to *rig.Member) {
	c.tb.Helper()
	if primary, _ := c.roles(); primary == to {
		return
	}
	c.must("clone", "switchover", name, to.Name, "--yes", "--wait")
	c.verify()
	if primary, _ := c.roles(); primary != to {
		c.tb.Fatalf("%s is the primary after a switchover to %s", primary.Name, to.Name)
	}
}

// losePrimary turns the primary off until another commits, and verifies the database.
func (c *cluster) losePrimary() {
	c.tb.Helper()
	old, _ := c.roles()
	c.check(old.Service.PowerOff())
	c.commit()
	c.check(old.Service.Start())
	c.verify()
}
