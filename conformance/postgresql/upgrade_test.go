//go:build long

package postgresql

import (
	"encoding/json"
	"path/filepath"
	"testing"
	"time"

	"clusd/conformance/internal/rig"
	"clusd/conformance/nodes"
)

// firstRelease is 0.3.0, the first release that has the type.
const firstRelease = "6f424a00"

func startFirstRelease(t *testing.T) *cluster {
	t.Helper()
	if err := nodes.Command("", "../compat/build-releases"); err != nil {
		t.Fatal(err)
	}
	return start(t, options{lease: 4 * time.Second, release: "../../.cache/bin/clusd-" + firstRelease})
}

// upgrade installs the clusd under test on a node of the first release, and calls activate.
func (c *cluster) upgrade(m *rig.Member, activate func()) {
	c.tb.Helper()
	isOld := func() bool {
		var status struct{ Program string }
		out, err := m.Clusd("", "status", "--output", "json")
		c.check(err, json.Unmarshal([]byte(out), &status))
		return status.Program == firstRelease
	}
	wasOld := isOld()
	c.check(m.Install(nodes.Clusd()))
	activate()
	c.verify()
	if !wasOld || isOld() {
		c.tb.Fatalf("%s has not changed its release", m.Name)
	}
}

// keptSession returns a function that checks that a session from now still commits.
func (c *cluster) keptSession() func() {
	c.tb.Helper()
	conn, err := c.connect(c.tb.Context(), floating)
	c.check(err)
	return func() {
		c.tb.Helper()
		defer hangUp(conn)
		_, err = conn.Exec(c.tb.Context(), "INSERT INTO numbers VALUES ($1)", c.last.Add(1))
		c.check(err)
	}
}

// wantNoCopies fails the test if a directory has been replaced.
func (c *cluster) wantNoCopies() {
	c.tb.Helper()
	for _, m := range c.Members {
		for _, suffix := range []string{"~old", "~kept-*"} {
			if found, _ := filepath.Glob(c.data(m) + suffix); len(found) > 0 { // the pattern is valid
				c.tb.Fatalf("%s was copied anew: %q", m.Name, found)
			}
		}
	}
}

// The nodes are rebooted into this release one by one. Meanwhile the role passes between the
// releases in both directions, by switchovers and by failovers.
func TestUpgradeByReboots(t *testing.T) {
	c := startFirstRelease(t)
	upgrade := func(m *rig.Member) {
		t.Helper()
		kept := c.keptSession()
		c.upgrade(m, func() { c.reboot(m, nil) })
		kept()
	}
	last, standbys := c.roles()
	first := standbys[0]
	upgrade(first)
	c.passRole(first)
	c.passRole(last)
	c.losePrimary() // the standbys have different releases
	c.passRole(first)
	c.losePrimary() // both have the old one
	c.passRole(last)
	upgrade(standbys[1])
	c.losePrimary() // both have the new one
	upgrade(last)
	c.passRole(last)
	c.wantNoCopies()
	t.Log(c.longestPause())
}

// A reload into this release restarts no server and ends no session.
func TestUpgradeByReloads(t *testing.T) {
	c := startFirstRelease(t)
	kept, undisturbed := c.keptSession(), c.undisturbed(c.Members...)
	for _, m := range c.Members {
		c.upgrade(m, func() {
			_, err := m.Clusd("", "reload")
			c.check(err)
		})
	}
	time.Sleep(calm)
	kept()
	undisturbed()
	c.must("postgres", "restart", name, "--yes")
	c.verify()
	c.losePrimary()
	c.wantNoCopies()
}
