package httpapi

import (
	"crypto/rand"
	"fmt"

	"clusd/internal/api/clones"
	"clusd/internal/api/health"
	"clusd/internal/api/postgres"
	"clusd/internal/api/progress"
	"clusd/opnums/admin"
)

// This file has the routes that restore a database or replace its data.

// replaceRoutes returns a route for each postgres.ReplaceAction.
func replaceRoutes() (list []route) {
	for _, r := range []struct {
		action postgres.ReplaceAction
		name   string
	}{
		{postgres.RestoreInPlace, "restoreDatabase"},
		{postgres.Upgrade, "upgradeDatabase"},
		{postgres.Undo, "undoDatabase"},
		{postgres.Cancel, "cancelDatabaseReplacement"},
		{postgres.Discard, "discardDatabaseDirectories"},
		{postgres.Recreate, "recreateDatabase"},
	} {
		handle := func(c *call) (any, error) { return replaceDatabase(c, r.action) }
		list = append(list, changes("POST /postgresql/{id}/"+string(r.action), r.name, handle).withBody().waiting())
	}
	return list
}

// replaced is the answer of those routes.
type replaced struct {
	Detail string   `json:"detail"`
	Notes  []string `json:"notes,omitempty"`
	Basis  string   `json:"basis,omitempty"`
}

// replaceDatabase always waits, because the checks may take several steps.
func replaceDatabase(c *call, action postgres.ReplaceAction) (any, error) {
	var in struct {
		Time, LSN    string
		State, Basis string
		Major        int
		Force, Check bool
	}
	if err := c.decode(&in); err != nil {
		return nil, err
	}
	if err := c.alwaysWait(); err != nil {
		return nil, err
	}
	target, err := postgres.TargetText(in.Time, in.LSN)
	if err != nil {
		return nil, invalid("%v", err)
	}
	req := postgres.ReplaceRequest{
		Name: c.pathName(), Token: rand.Text(), Action: action, Time: target, State: in.State, Major: in.Major,
		Force: in.Force, Check: in.Check, Basis: in.Basis,
	}
	answer, err := c.ReplaceDatabase(req)
	if err != nil {
		return nil, err
	}
	result := &replaced{Notes: answer.Notes}
	var observer progress.Database
	return c.await(result, func() (admin.Progress, error) {
		p := admin.Progress{Subject: fmt.Sprintf("the %s of %q", action, req.Name), State: clones.Pending}
		if answer.Pending {
			send := c.ReplaceDatabase
			if answer.Begun {
				send = c.ReadReplacement
			}
			next, failed := send(req)
			if failed != nil {
				return p, failed
			}
			answer = next
		}
		if result.Detail = answer.Detail; in.Check {
			result.Basis = answer.Basis
		}
		if answer.Notes != nil {
			result.Notes = answer.Notes
		}
		switch {
		case answer.Pending:
		case answer.Fault != "":
			p.Result, p.State = health.Failed, clones.Failed
			p.Cause = answer.Fault
		case answer.Begun || action == postgres.Recreate && !in.Check:
			return c.ObserveDatabase(req.Name, &observer)
		default:
			p.Result, p.State = health.Reached, ""
		}
		return p, nil
	})
}

// testDatabaseRestore always waits, because a test ends when nobody asks for it.
func testDatabaseRestore(c *call) (any, error) {
	var in struct{ Time, LSN, Node string }
	if err := c.decode(&in); err != nil {
		return nil, err
	}
	if err := c.alwaysWait(); err != nil {
		return nil, err
	}
	target, err := postgres.TargetText(in.Time, in.LSN)
	if err != nil {
		return nil, invalid("%v", err)
	}
	req := postgres.RestoreTest{Name: c.pathName(), Token: rand.Text(), Time: target, Node: in.Node}
	answer, err := c.TestDatabaseRestore(req)
	if err != nil {
		return nil, err
	}
	req.Node = answer.Node
	return c.await(&answer, func() (admin.Progress, error) {
		p := admin.Progress{Subject: fmt.Sprintf("the test of a restore of %q", req.Name), State: clones.Pending}
		if answer.Pending {
			next, failed := c.TestDatabaseRestore(req)
			if failed != nil {
				return p, failed
			}
			answer = next
		}
		if !answer.Pending {
			p.Result, p.State = health.Reached, ""
		}
		return p, nil
	})
}

func getDatabaseHistory(c *call) (any, error) {
	if err := c.leaveTurn(); err != nil {
		return nil, err
	}
	return c.DatabaseHistory(c.pathName())
}
