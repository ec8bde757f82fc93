//go:build long

package postgresql

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"clusd/conformance/internal/rig"
	"clusd/conformance/internal/seen"
	"clusd/conformance/nodes"
	"clusd/internal/api/postgres"
	"clusd/internal/testkit/need"
)

// chronicle knows in which state of a database each acknowledged row must be found.
type chronicle struct {
	*cluster
	newest  string                  // the version for an upgrade
	state   string                  // the present one
	rows    []seen.Event            // that it must have
	counted int                     // how many of the acknowledged rows are in rows or left
	left    map[string][]seen.Event // by state: the rows that have left the database with it
}

// startChronicle starts a database with backups, which can be upgraded.
func startChronicle(t *testing.T, size int) *chronicle {
	t.Helper()
	newest := newestPrograms(t)
	backRest, err := filepath.Abs("../../.cache/pgbackrest")
	if err != nil {
		t.Fatal(err)
	}
	need.Programs(t, backRest+"/bin/pgbackrest")
	furnish := mountShare + "mkdir -p /run/backrest; mount --bind -o ro '" + backRest + "' /run/backrest; export PATH=/run/backrest/bin:$PATH\n"
	o := options{nodes: size, programs: newest, furnish: furnish, lease: 5 * time.Second, onDisk: true}
	c := &chronicle{cluster: start(t, o, postgres.PropBinDirectory+"="+debianPrograms), left: map[string][]seen.Event{}}
	version, err := nodes.Output("", newest+"/postgres", "--version")
	c.check(err)
	c.newest, _, _ = strings.Cut(strings.Fields(version)[2], ".")
	c.must("clone", "set", name, postgres.PropBinDirectory+"="+debianPrograms+":"+mountedPrograms)
	c.must(backupCommand("set", "--repository", share)...)
	c.must(backupCommand("now")...)
	c.state = c.present().ID
	return c
}

func (c *cluster) history() (h postgres.History) {
	c.tb.Helper()
	c.check(json.Unmarshal([]byte(c.must("postgres", "history", name, "-o", "json")), &h))
	return h
}

func (c *cluster) present() postgres.DataState {
	c.tb.Helper()
	states := c.history().States
	return states[len(states)-1]
}

// heal waits until the database is whole and takes backups. Only a new state may lack acknowledged
// rows.
func (c *chronicle) heal(mayLose bool) {
	c.tb.Helper()
	c.check(c.awaitWhole())
	c.await(func() error { return c.Run(patience(), "", backupCommand("now")...) })
	all := c.acknowledged.Since(time.Time{})
	c.rows, c.counted = append(c.rows, all[c.counted:]...), len(all)
	lost, err := c.missing(floating, c.rows)
	c.check(err, c.checkPrimaries(time.Time{}))
	now := c.present().ID
	if now == c.state || !mayLose {
		c.check(lossOf("the database", lost))
	}
	if now != c.state {
		c.left[c.state] = slices.Clone(lost)
		c.rows = slices.DeleteFunc(c.rows, func(row seen.Event) bool {
			return slices.ContainsFunc(lost, func(l seen.Event) bool { return l.Value == row.Value })
		})
	}
	c.state = now
}

// revisit returns to a state, which must have the rows that have left with it.
func (c *chronicle) revisit(state string) {
	c.tb.Helper()
	rows := c.left[state]
	delete(c.left, state)
	c.must("postgres", "undo", name, "--state", state, "--yes")
	c.heal(true)
	lost, err := c.missing(floating, rows)
	c.check(err, lossOf("the state "+state, lost))
	c.rows = append(c.rows, rows...)
}

// operation returns the arguments of a restore, an upgrade or an undo, and whether it may drop
// rows.
func (c *chronicle) operation(verb string) (args []string, mayLose bool) {
	args = []string{"postgres", verb, name, "--yes"}
	switch verb {
	case "restore":
		target := c.databaseTime()
		c.commit()
		return append(args, "--in-place", "--time", target), true
	case "upgrade":
		return append(args, "--to", c.newest), false
	}
	states := c.history().States
	return append(args, "--state", states[len(states)-2].ID), true
}

// durableState describes what a replacement changes on a node's disk and in the repository.
func (c *cluster) durableState(m *rig.Member) (text string) {
	for _, pattern := range []string{c.data(m) + "*", c.data(m) + "*/clusd*", c.data(m) + "/*.signal", c.shared("*/*/*.info*")} {
		files, _ := filepath.Glob(pattern) // the patterns are valid
		for _, file := range files {
			if !strings.Contains(file, "~scratch-") {
				text += file + "\n"
			}
		}
	}
	marker, _ := os.ReadFile(c.data(m) + "/clusd.member") // it may be missing
	return text + string(marker)
}

// interrupt runs a command, and cuts the primary's power when its durable state has changed some
// times. It reports false if the operation and its first backup need fewer changes.
func (c *chronicle) interrupt(args []string, changes int) bool {
	c.tb.Helper()
	m, _ := c.roles()
	last, ended := c.durableState(m), make(chan error, 1)
	go func() {
		ended <- errors.Join(c.Run(3*patience(), "", args...), c.Run(patience(), "", backupCommand("now")...))
	}()
	for ; changes > 0; time.Sleep(2 * time.Millisecond) {
		if len(ended) > 0 {
			c.check(<-ended)
			return false
		}
		if now := c.durableState(m); now != last {
			last, changes = now, changes-1
		}
	}
	c.check(m.Service.PowerOff())
	c.tb.Logf("the power of %s is cut at\n%s", m.Name, last)
	c.check(m.Service.Start())
	c.tb.Log("the command has ended with", <-ended)
	return true
}

func testPowerCuts(t *testing.T, verb string) {
	t.Helper()
	c := startChronicle(t, 2)
	first := c.state
	if verb == "undo" {
		args, _ := c.operation("restore")
		c.must(args...)
		c.heal(true)
	}
	for step, cut := 1, true; cut; step++ {
		args, mayLose := c.operation(verb)
		cut = c.interrupt(args, step)
		c.heal(mayLose)
		if verb == "undo" || c.state == first {
			continue
		}
		c.revisit(first)
		c.must("postgres", "discard", name, "--yes")
		first = c.state
		clear(c.left)
	}
}

func TestPowerCutsInRestore(t *testing.T) { testPowerCuts(t, "restore") }
func TestPowerCutsInUpgrade(t *testing.T) { testPowerCuts(t, "upgrade") }
func TestPowerCutsInUndo(t *testing.T)    { testPowerCuts(t, "undo") }

// Every acknowledged row can be reached again, unless a discard has given it up. ROUNDS and SEED
// choose the sequence.
func TestRandomRecoveries(t *testing.T) {
	c := startChronicle(t, 3)
	random := rand.New(rand.NewPCG(uint64(number(t, "SEED", 1)), 0))
	for round := range number(t, "ROUNDS", 6) {
		verbs := []string{"restore"}
		if fmt.Sprint(c.present().Major) != c.newest {
			verbs = append(verbs, "upgrade")
		}
		earlier := slices.Sorted(maps.Keys(c.left))
		switch choice := random.IntN(4); {
		case len(earlier) > 2 || len(earlier) > 0 && choice == 0:
			t.Log(round, "discard")
			c.revisit(earlier[random.IntN(len(earlier))])
			c.must("postgres", "discard", name, "--yes")
			clear(c.left)
		case len(earlier) > 0 && choice == 1:
			t.Log(round, "undo")
			c.revisit(earlier[random.IntN(len(earlier))])
		default:
			args, mayLose := c.operation(verbs[random.IntN(len(verbs))])
			t.Log(round, args)
			c.interrupt(args, 1+random.IntN(20))
			c.heal(mayLose)
		}
	}
	for _, state := range slices.Sorted(maps.Keys(c.left)) {
		c.revisit(state)
	}
}

// The primary is lost for good while the standbys copy the upgraded data. Status names the way
// back.
func TestUpgradedPrimaryIsLost(t *testing.T) {
	c := startChronicle(t, 3)
	old, standbys := c.roles()
	rows := c.acknowledged.Since(time.Time{})
	args, _ := c.operation("upgrade")
	c.running.Go(func() { t.Log(c.Run(time.Minute, "", args...)) })
	c.await(func() error {
		_, err := os.Stat(c.data(old) + "~copy") // the old server has stopped
		return err
	})
	for _, m := range standbys {
		c.check(m.Host.Drop("tcp sport 5432 limit rate over 1 mbytes/second"))
	}
	c.awaitState(standbys[0], postgres.Copying)
	c.check(old.Service.PowerOff())
	c.awaitOutput("the data from before the upgrade", "status")
	if out := fmt.Sprint(c.Output(rig.CheckTimeout, "", "status")); strings.Contains(out, "no node has its data") {
		t.Errorf("status denies the data:\n%s", out)
	}
	c.follow("database-has-earlier-data", "--yes")
	c.commit()
	lost, err := c.missing(floating, rows)
	c.check(err, lossOf("the database", lost), c.expect(floating, "current_setting('server_version_num')::int / 10000", "15"))
}
