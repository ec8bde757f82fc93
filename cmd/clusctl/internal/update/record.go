package update

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"clusd/internal/frontend/exit"
	"clusd/internal/text/printable"
)

var (
	errNoUpdate   = exit.Errorf(exit.NotFound, "there is no unfinished update")
	errTaken      = errors.New("another clusctl has started, taken over or abandoned the update")
	errUnreadable = errors.New("the record of the unfinished update is unreadable")
)

// step is how far the update of one node has got.
type step string

const (
	stepCheck   step = ""        // the node is untouched
	stepDrain   step = "drain"   // it may be paused, and the command has never started
	stepCommand step = "command" // the command may have started, and has not succeeded
	stepReturn  step = "return"  // the command has succeeded
	stepResume  step = "resume"  // the node is back
	stepVerify  step = "verify"  // it needs no further request
)

var stepTexts = map[step]string{
	stepCheck:   "is next",
	stepDrain:   "may be paused",
	stepCommand: "was left paused, and its command has not succeeded",
	stepReturn:  "was left paused after its command",
	stepResume:  "is back, and may be paused",
	stepVerify:  "is back",
}

// record is the stored state of an update. It omits the command, which may contain secrets.
type record struct {
	Began   time.Time `json:"began"`
	Token   string    `json:"token,omitempty"` // empty if no process owns the record
	Owner   string    `json:"owner,omitempty"`
	Done    []string  `json:"done"`
	Left    []string  `json:"left"`
	Current progress  `json:"current"` // of Left[0]
}

type progress struct {
	Step      step      `json:"step"`
	WasPaused bool      `json:"wasPaused,omitempty"` // by an administrator
	CameUp    time.Time `json:"cameUp,omitzero"`     // Node.CameUp before the command
	WentDown  bool      `json:"wentDown,omitempty"`  // since the command started
}

func parseRecord(data []byte) (record, error) {
	var r record
	if err := json.Unmarshal(data, &r); err != nil {
		return record{}, err
	}
	if at := r.Current.Step; stepTexts[at] == "" || at != stepCheck && len(r.Left) == 0 {
		return record{}, fmt.Errorf("unexpected step %q", at)
	}
	return r, nil
}

func (r *record) String() string {
	text := "begun " + r.Began.Format("2006-01-02 15:04 MST") + "; updated: " + cmp.Or(strings.Join(r.Done, ", "), "none")
	if len(r.Left) > 0 {
		text += "; " + r.Left[0] + " " + stepTexts[r.Current.Step]
	}
	return printable.String(text)
}

// dropEvicted forgets the nodes that are no longer members.
func (r *record) dropEvicted(members []string) {
	evicted := func(node string) bool { return !slices.Contains(members, node) }
	if len(r.Left) > 0 && evicted(r.Left[0]) {
		r.Current = progress{}
	}
	r.Left = slices.DeleteFunc(r.Left, evicted)
}

// load reads the record, if there is one. Without Force it refuses a record that has an owner.
func (u *Update) load(ctx context.Context) (err error) {
	if u.loaded, err = u.Cluster.Record(ctx); err != nil || u.loaded == nil {
		return err
	}
	if u.record, err = parseRecord(u.loaded); err != nil {
		return fmt.Errorf("%w: %w: use the clusctl that began it, or pass --abandon --force", errUnreadable, err)
	}
	if u.record.Token != "" && !u.Force {
		return fmt.Errorf("%s is updating the cluster: if that process and its command have ended, pass --force with --continue or --abandon",
			printable.String(u.record.Owner))
	}
	return nil
}

// enter records that the current node has reached a step.
func (u *Update) enter(ctx context.Context, s step) error {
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
	r, err := parseRecord(stored)
	return err == nil && r.Token != "" && r.Token == u.token
}
