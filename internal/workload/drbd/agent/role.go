package agent

import (
	"cmp"
	"context"
	"errors"
	"time"

	"clusd/internal/workload/drbd/rule"
	"clusd/resmon/types"
)

// formatTime limits the creation of a file system, and so the first promotion.
const formatTime = time.Hour

// role is the primary role.
type role struct {
	env types.Env
	run runDirectory
}

// OpenRole implements types.Promoter.
func (code) OpenRole(env types.Env, r types.Resource) (types.Instance, error) {
	return &role{env, runDirectoryOf(r.Clone.Instance.ID)}, nil
}

// Online asks the supervisor to promote the copy, and waits for its answer.
func (r *role) Online(ctx context.Context) error {
	if errors.Join(r.run.remove(refusalFile), r.run.write(wanted, nil)) != nil {
		return &types.Failure{Retry: types.RetryElsewhere, Err: errors.New("the disk has no online copy on this node")}
	}
	defer types.KeepOn(ctx, r.env, "promoting the copy", formatTime)()
	for ; ctx.Err() == nil; r.run.pause(ctx, tick/4) {
		switch r.run.phase() {
		case wanted:
		case granted:
			return nil
		default:
			why, _ := r.run.read(refusalFile) // it goes with the instance
			return errors.New(cmp.Or(string(why), "the copy has stopped"))
		}
	}
	return context.Cause(ctx)
}

func (r *role) Offline(ctx context.Context) error   { return r.run.endRole(ctx, false) }
func (r *role) Terminate(ctx context.Context) error { return r.run.endRole(ctx, true) }

// Active reports whether the device is, or may become, a primary with data. One that was given up has no
// users left.
func (r *role) Active(context.Context) (bool, error) {
	c, status, err := r.run.readClaim()
	return r.run.phase() != "" || serves(status) && !r.run.hasGivenUp(c), err
}

// LooksAlive checks that the device is a primary with a current disk on either node.
func (r *role) LooksAlive(context.Context) error {
	c, status, err := r.run.readClaim()
	switch {
	case err != nil:
		return err
	case !status.Primary || r.run.phase() != granted || r.run.hasGivenUp(c):
		return errors.New("the copy has stopped being the primary")
	case max(status.Disk, status.PeerDisk) != rule.DiskUpToDate:
		return errors.New("its disk has failed, and it reaches no other current copy")
	}
	return nil
}

func (r *role) IsAlive(ctx context.Context) error { return r.LooksAlive(ctx) }

// Reload accepts any configuration of the same instance, because the role reads none.
func (r *role) Reload(_ context.Context, next types.Resource) (bool, error) {
	return next.Clone != nil && next.Clone.Instance != nil && runDirectoryOf(next.Clone.Instance.ID) == r.run, nil
}

// Suspend refuses, because the kernel holds the role.
func (r *role) Suspend(context.Context) error { return errors.New("a disk cannot be suspended") }
func (r *role) Resume(context.Context) error  { return nil }
func (r *role) Close() error                  { return nil }
