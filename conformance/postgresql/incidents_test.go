//go:build long

package postgresql

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"clusd/conformance/internal/rig"
	"clusd/internal/api/application"
	"clusd/internal/api/postgres"
)

// awaitIncidents waits until the function accepts the incidents of the database. The newest is first.
func (c *cluster) awaitIncidents(accept func([]application.Incident) bool) (list []application.Incident) {
	c.tb.Helper()
	c.await(func() error {
		out, err := c.Output(rig.CheckTimeout, "", "incidents", name, "-o", "json")
		if err != nil {
			return err
		}
		list = nil
		if err = json.Unmarshal([]byte(out), &list); err != nil {
			return err
		}
		if !accept(list) {
			return fmt.Errorf("the incidents are %s", out)
		}
		return nil
	})
	return list
}

// longestWait returns the two successive commits since a time that are furthest apart.
func (c *cluster) longestWait(since time.Time) (began, ended time.Time) {
	rows := c.acknowledged.Since(since)
	for i := 1; i < len(rows); i++ {
		if rows[i].End.Sub(rows[i-1].End) > ended.Sub(began) {
			began, ended = rows[i-1].End, rows[i].End
		}
	}
	return began, ended
}

// A database is down while its commits wait, although all its online resources stay online.
func TestIncidentsOfDatabase(t *testing.T) {
	c := start(t, options{}, "--durability", postgres.Strict)
	// outage makes a fault, and compares the one new incident with what the client has seen.
	outage := func(cause application.Cause, fault, repair func()) {
		t.Helper()
		c.verify()
		earlier := c.awaitIncidents(func(list []application.Incident) bool {
			return !slices.ContainsFunc(list, func(i application.Incident) bool { return !i.Settled })
		})
		since := time.Now()
		c.commit()
		fault()
		c.awaitIncidents(func(list []application.Incident) bool { return len(list) > len(earlier) })
		repair()
		c.commit()
		list := c.awaitIncidents(func(list []application.Incident) bool { return list[0].Settled })
		began, ended := c.longestWait(since)
		i := list[0]
		t.Logf("%s; the client waited %v, start %+v, end %+v", i.Text, ended.Sub(began), i.Began.Sub(began), i.Ended.Sub(ended))
		if i.Cause != cause || len(list) != len(earlier)+1 || i.Began.After(ended) || i.Ended.Before(began) {
			t.Errorf("the client had no commit from %v to %v: %+v", began, ended, list)
		}
	}

	old, _ := c.roles()
	outage(application.NodeLost, func() { c.check(old.Service.PowerOff()) }, func() {})
	c.check(old.Service.Start())

	c.verify()
	_, standbys := c.roles()
	outage(application.CannotServe, func() {
		for _, m := range standbys {
			c.check(m.Host.Drop("tcp sport 5432"))
		}
	}, func() { c.check(c.Cluster.Network.Heal()) })
}

// A drill makes each standby the primary once, and loses no row.
func TestDrillOfDatabase(t *testing.T) {
	c := start(t, options{})
	c.verify()
	before, standbys := c.roles()
	out := c.must("application", "drill", name, "--yes")
	if after, _ := c.roles(); after != before || strings.Count(out, ": serves\n") != len(standbys) {
		t.Errorf("the drill began on %s, and ended on %s:\n%s", before.Name, after.Name, out)
	}
	c.verify()
}
