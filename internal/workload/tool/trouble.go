package tool

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"clusd/resmon/types"
)

// toolTimeout is how long a poll waits for libvirt or podman.
const toolTimeout = 30 * time.Second

// errToolHangs is the cause of a poll that has used up toolTimeout.
var errToolHangs = errors.New("it does not answer")

// PollContext limits the time that a poll waits for its tool.
func PollContext(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeoutCause(ctx, toolTimeout, errToolHangs)
}

// lastingPolls is the number of polls in a row after which a state that may pass is a trouble. A
// restart of libvirtd or a pause for a snapshot is shorter.
const lastingPolls = 3

// Symptom counts the polls in a row that have found one kind of trouble.
type Symptom struct{ polls atomic.Int64 }

// Note records the result of a poll, which is the zero Trouble if all is well. The trouble keeps its
// first text, because a tool's complaint may differ each time.
func (s *Symptom) Note(env types.Env, subject string, t types.Trouble) {
	if t.Kind == "" {
		s.polls.Store(0)
		types.SetTrouble(env, subject, t)
	} else if s.polls.Add(1) == lastingPolls {
		types.SetTrouble(env, subject, t)
	}
}

// Reset prepares for a new run. The stop has ended the troubles of the last.
func (s *Symptom) Reset() { s.polls.Store(0) }

// Error is the result of a poll whose tool has failed, and which has no other sign that the
// resource has. A restart would need that tool too.
type Error struct {
	Tool string
	Err  error
	// CanStop means that the resource can stop without the tool.
	CanStop bool
}

func (e *Error) Error() string { return e.Err.Error() }

// unlessToolFailed returns the result of a poll. It turns an Error into a trouble and nil.
func (s *Symptom) unlessToolFailed(ctx context.Context, env types.Env, err error) error {
	var t types.Trouble
	if failed := (*Error)(nil); errors.As(err, &failed) {
		if ctx.Err() != nil {
			return err
		}
		t = types.Trouble{
			Kind: types.CannotCheck, Text: "its state is unknown: " + failed.Error(),
			Advice: "repair " + failed.Tool + " on its node",
		}
		if !failed.CanStop {
			t.Advice += "; until then it cannot be stopped or moved"
		}
		err = nil
	}
	s.Note(env, "tool", t)
	return err
}
