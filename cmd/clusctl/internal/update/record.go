package update

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"clusd/internal/api/rollout"
	"clusd/internal/frontend/exit"
	"clusd/internal/text/printable"
)

var (
	errNoUpdate   = exit.Errorf(exit.NotFound, "there is no unfinished update")
	errTaken      = errors.New("another clusctl has started, taken over or abandoned the update")
	errUnreadable = errors.New("the record of the unfinished update is unreadable")
)

// load reads the record, if there is one. Without Force it refuses a record that has an owner.
func (u *Update) load(ctx context.Context) (err error) {
	if u.loaded, err = u.Cluster.Record(ctx); err != nil || u.loaded == nil {
		return err
	}
	if u.record, err = rollout.Parse(u.loaded); err != nil {
		return fmt.Errorf("%w: %w: use the clusctl that began it, or pass --abandon --force", errUnreadable, err)
	}
	if u.record.Token != "" && !u.Force {
		return fmt.Errorf("%s is updating the cluster: if that process and its command have ended, pass --force with --continue or --abandon",
			printable.String(u.record.Owner))
	}
	return nil
}

// enter records that the current node has reached a step.
func (u *Update) enter(ctx context.Context, s rollout.Step) error {
	u.record.Current.Step = s
	return u.save(ctx)
}

func (u *Update) save(ctx context.Context) error {
	data, err := json.Marshal(u.record)
	if err != nil {
		return err
	}
	return u.store(ctx, data)
}

// store replaces the stored record, or deletes it if data is nil.
func (u *Update) store(ctx context.Context, data []byte) error {
	err := u.retry(ctx, "record the progress", u.Timeout, func() error {
		stored, err := u.Cluster.Record(ctx)
		if err != nil || sameRecord(stored, data) { // the response to an earlier attempt may have been lost
			return err
		}
		if !u.owns(stored) {
			return fatalError{errTaken}
		}
		return u.Cluster.SwapRecord(ctx, stored, data)
	})
	u.claimed = u.claimed || err == nil
	return err
}

func sameRecord(a, b []byte) bool { return bytes.Equal(a, b) && (a == nil) == (b == nil) }

// owns reports whether this run may replace a stored record.
func (u *Update) owns(stored []byte) bool {
	if !u.claimed && sameRecord(stored, u.loaded) {
		return true
	}
	r, err := rollout.Parse(stored)
	return err == nil && r.Token != "" && r.Token == u.token
}
