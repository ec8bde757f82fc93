// Package update runs a command for one drained node at a time, so that a cluster can be patched
// without an outage.
//
// The progress is a record in the cluster's registry. Each step is recorded before it begins, and
// can be repeated, so any machine can continue after any interruption. The record also names the
// process that owns it. A process that has lost the record cannot begin another step.
package update

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"clusd/internal/api/progress"
	"clusd/internal/api/rollout"
	"clusd/internal/frontend/exit"
)

// cleanupTimeout limits each attempt to tidy up after a failure or an interrupt.
const cleanupTimeout = 10 * time.Second

// Options are the choices of the administrator.
type Options struct {
	Nodes     []string      // in order; empty for all
	Continue  bool          // continue the unfinished update
	Force     bool          // take the record from the process that owns it
	NoRestart bool          // the command need not restart the node
	Settle    time.Duration // minimum time from the end of the command until the node is resumed
	Timeout   time.Duration // limit for each wait

	AwaitGuests bool // Timeout does not run while a guest migrates
}

// Update is one run of an update. Call Plan and then Run, or call Abandon.
type Update struct {
	Options
	Cluster  Cluster
	Command  func(ctx context.Context, node string) error
	Progress func(line string)
	Machine  string // the name of this machine, or of its node
	Owner    string // describes this process to other administrators

	record  rollout.Record
	loaded  []byte // the stored record that Plan found
	token   string // identifies this run in the record
	claimed bool   // the stored record has had the token

	guests progress.Guests // since the current node began
	warned []string        // the warnings that were printed
}

// Plan returns the nodes that are left to update. It changes nothing. It refuses a new update
// unless the cluster can spare each of its nodes now.
func (u *Update) Plan(ctx context.Context) ([]string, error) {
	if err := u.load(ctx); err != nil {
		return nil, err
	}
	switch {
	case u.loaded == nil && u.Continue:
		return nil, errNoUpdate
	case u.loaded != nil && !u.Continue:
		return nil, fmt.Errorf("an update is unfinished (%s): pass --continue or --abandon", &u.record)
	}
	s, err := u.Cluster.Status(ctx)
	if err != nil {
		return nil, err
	}
	if err = u.selectNodes(s); err != nil {
		return nil, err
	}
	if u.Continue {
		u.Progress(fmt.Sprintf("found an unfinished update (%s)", &u.record))
		return u.record.Left, nil
	}
	if err = s.checkWell(); err != nil {
		return nil, exit.Errorf(exit.Unhealthy, "the cluster is not well: %w", err)
	}
	for _, node := range u.record.Left {
		if err = u.checkDrainable(ctx, s, node); err != nil {
			return nil, exit.Errorf(exit.Unhealthy, "the cluster cannot spare %s: %w", node, err)
		}
	}
	return u.record.Left, nil
}

// selectNodes sets the nodes that are left.
func (u *Update) selectNodes(s *Status) error {
	r := &u.record
	switch {
	case u.Continue:
		r.DropEvicted(s.Nodes)
	case len(u.Nodes) == 0:
		r.Left = slices.Clone(s.Nodes)
	}
	for _, name := range u.Nodes {
		i := slices.IndexFunc(s.Nodes, func(n string) bool { return strings.EqualFold(n, name) })
		if i < 0 {
			return exit.Errorf(exit.NotFound, "there is no node %q", name)
		}
		if slices.Contains(r.Left, s.Nodes[i]) {
			return exit.Usagef("node %q is named twice", name)
		}
		r.Left = append(r.Left, s.Nodes[i])
	}
	for _, node := range r.Left {
		if !plainName.MatchString(node) {
			return fmt.Errorf("the name of node %q is not safe in a command line: list the other nodes with --node", node)
		}
		if strings.EqualFold(node, u.Machine) && !u.NoRestart {
			return exit.Usagef("clusctl runs on %s, and would not outlast its reboot: use another machine, or list the other nodes with --node", node)
		}
	}
	return nil
}

// Run updates the planned nodes, and stops at the first failure.
func (u *Update) Run(ctx context.Context) error {
	u.token = rand.Text()
	u.record.Token, u.record.Owner = u.token, u.Owner
	if !u.Continue {
		u.record.Began = time.Now().UTC()
	}
	err := u.updateNodes(ctx)
	if err == nil || errors.Is(err, errTaken) || !u.claimed && ctx.Err() == nil {
		return err
	}
	err = errors.Join(err, u.release(context.WithoutCancel(ctx)))
	return fmt.Errorf("%w\nThe update has stopped (%s).\nTo go on, run it again with --continue", err, &u.record)
}

func (u *Update) updateNodes(ctx context.Context) error {
	r := &u.record
	for len(r.Left) > 0 {
		node := r.Left[0]
		if err := u.updateNode(ctx, node); err != nil {
			return fmt.Errorf("update %s: %w", node, err)
		}
		r.Done, r.Left, r.Current = append(r.Done, node), r.Left[1:], rollout.Progress{}
		u.Progress(fmt.Sprintf("%s: updated (%d of %d)", node, len(r.Done), len(r.Done)+len(r.Left)))
	}
	return u.store(ctx, nil)
}

// release gives up the record, so that a later run can continue without force. It first resumes a
// node whose command has never started.
func (u *Update) release(ctx context.Context) error {
	var undone error
	if u.record.Current.Step == rollout.StepDrain {
		undone = u.undoDrain(ctx)
	}
	ctx, cancel := context.WithTimeout(ctx, cleanupTimeout)
	defer cancel()
	u.record.Token, u.record.Owner = "", ""
	return errors.Join(undone, u.save(ctx))
}

func (u *Update) undoDrain(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, cleanupTimeout)
	defer cancel()
	if err := u.resume(ctx, u.record.Left[0]); err != nil {
		return err
	}
	u.record.Current = rollout.Progress{}
	return nil
}

// Abandon deletes the record of an unfinished update, unless dryRun is set, and returns its
// description. It resumes no node, because a reboot may still be due.
func (u *Update) Abandon(ctx context.Context, dryRun bool) (string, error) {
	err := u.load(ctx)
	description := u.record.String()
	switch {
	case errors.Is(err, errUnreadable) && u.Force:
		description = "its record is unreadable"
	case err != nil:
		return "", err
	case u.loaded == nil:
		return "", errNoUpdate
	}
	if dryRun {
		return description, nil
	}
	return description, u.store(ctx, nil)
}
