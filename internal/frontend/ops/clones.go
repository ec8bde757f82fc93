package ops

import (
	"encoding/json"
	"errors"

	"clusd/internal/api/clones"
	"clusd/internal/api/control"
	"clusd/internal/api/health"
	"clusd/internal/api/reason"
	"clusd/internal/frontend/exit"
	"clusd/opnums/client"
	"clusd/opnums/win32"
)

// ErrNoClones means that the server is Windows or an older clusd.
var ErrNoClones = errors.New("the server does not offer clones: it needs a newer version of clusd")

// Clones describes all clones.
func Clones(c *client.Client) (list []clones.Clone, err error) {
	err = Call(c, control.ListClones, control.None{}, &list)
	return list, IfUnsupported(err, ErrNoClones)
}

// Clone describes one clone.
func Clone(c *client.Client, name string) (*clones.Clone, error) {
	list, err := Clones(c)
	if found := clones.Find(list, name); found != nil || err != nil {
		return found, err
	}
	return nil, exit.Errorf(exit.NotFound, "there is no clone %q", name)
}

// CheckClone has the server validate a change. The error for a refusal wraps a *reason.Error.
func CheckClone(c *client.Client, change clones.Change) error {
	change.DryRun = true
	if err := checkServerNamesPrimaries(c, &change); err != nil {
		return err
	}
	refusal := &reason.Error{}
	switch err := IfUnsupported(Call(c, control.ChangeClone, change, refusal), ErrNoClones); {
	case err != nil || refusal.Status == 0:
		return err
	case client.Status(refusal.Status).NotFound():
		return exit.With(exit.NotFound, refusal)
	case refusal.Status == win32.ErrInvalidName, refusal.Status == win32.ErrInvalidParameter:
		return exit.With(exit.Usage, refusal)
	}
	return exit.With(exit.Failure, refusal)
}

// checkServerNamesPrimaries refuses a change that an older server would ignore in part.
// control.Health is of the same release as those parts.
func checkServerNamesPrimaries(c *client.Client, change *clones.Change) error {
	if change.PromoteByScore == nil && change.Verb != clones.Promote {
		return nil
	}
	err := Call(c, control.Health, control.None{}, new(health.Report))
	if errors.Is(err, ErrNoBulk) || errors.Is(err, win32.ErrInvalidParameter) {
		return exit.Errorf(exit.Failure, "this server promotes by score alone: upgrade all nodes first")
	}
	return err
}

// CloneChanger returns a function that validates and sends a change, and that is safe to retry. If
// a response was lost and the change is no longer valid, the first attempt has made it.
func CloneChanger(change clones.Change) func(c *client.Client) error {
	lost := false
	return func(c *client.Client) error {
		err := CheckClone(c, change)
		if _, refused := errors.AsType[*reason.Error](err); refused && lost {
			return nil
		}
		if err != nil {
			return err
		}
		in, err := json.Marshal(change)
		if err == nil {
			_, err = c.Cluster().Control(control.ChangeClone.Code, in)
			lost = lost || InDoubt(c, err)
		}
		return err
	}
}
