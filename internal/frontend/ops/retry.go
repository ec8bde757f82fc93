package ops

import (
	"errors"
	"strings"

	"clusd/internal/frontend/exit"
	"clusd/opnums/client"
	"clusd/opnums/win32"
)

// InDoubt reports whether the cluster may have carried out a request whose response is missing.
// The wrappers below remember nothing of a dry run, so that the real run can follow it.
func InDoubt(c *client.Client, err error) bool { return client.Lost(err) && !c.InDryRun() }

// Repeatable wraps an action that is safe to repeat. A response can be lost, for example when the
// client is connected to the cluster's address and that address moves. If the retry then returns
// done, the first attempt succeeded and the error is dropped.
func Repeatable(done win32.Status, call Action) Action {
	asked := false
	return func(c *client.Client, o *client.Object, args []string) error {
		err := call(c, o, args)
		if asked && errors.Is(err, done) {
			return nil
		}
		asked = asked || InDoubt(c, err)
		return err
	}
}

// AtMostOnce wraps a call that is not safe to repeat. If its response is lost, the call is not
// retried. A pending object shows that the server received it; otherwise the action fails.
func AtMostOnce(call func(o *client.Object) error) Action {
	var lost, done bool
	return func(c *client.Client, o *client.Object, _ []string) error {
		if c.InDryRun() {
			return call(o)
		}
		if done {
			return nil
		}
		if lost {
			state, _, err := o.State()
			if err == nil && !strings.HasSuffix(state, "Pending") {
				err = exit.Errorf(exit.Failure, "the response was lost and the resource is %s: before you retry, check in clusctl history whether the request was carried out", state)
			}
			return err
		}
		err := call(o)
		lost, done = client.Lost(err), err == nil || errors.Is(err, client.Pending)
		return err
	}
}

// Removal is like Repeatable for calls that remove their object's name. If the first attempt
// succeeded, the retry does not find the object.
type Removal struct {
	Lost bool // a response was lost, so the server may have run the call
}

// Note records whether err is a lost connection, and returns err.
func (r *Removal) Note(err error) error {
	r.Lost = r.Lost || client.Lost(err)
	return err
}

// Done reports whether err shows that an earlier attempt removed the object.
func (r *Removal) Done(class *client.Class, err error) bool { return r.Lost && class.Missing(err) }

// WithOther returns a Repeatable action that takes a second object, which the first argument names.
func WithOther(done win32.Status, class *client.Class, do func(o, other *client.Object) error) Action {
	return Repeatable(done, func(c *client.Client, o *client.Object, args []string) error {
		return c.With(class, args[0], func(x *client.Object) error { return do(o, x) })
	})
}

// Action is an operation on an open object. args are the arguments after the object's name.
type Action func(c *client.Client, o *client.Object, args []string) error

// MoveGroup returns an action that moves a group to the named node, or else away from its current
// node. In the second case, a retry does nothing if the group has already left.
func MoveGroup(flags uint32) Action { return MoveGroupWith(flags, nil) }

// MoveGroupWith is MoveGroup with an input for the resources, such as a GuestInput.
func MoveGroupWith(flags uint32, input []byte) Action {
	from := ""
	return func(c *client.Client, o *client.Object, args []string) error {
		if len(args) > 0 {
			return c.With(client.Nodes, args[0], func(n *client.Object) error { return o.MoveGroupWith(n, flags, input) })
		}
		now, err := o.GroupState()
		if err != nil || from != "" && !strings.EqualFold(from, now.NodeName) {
			return err
		}
		if !c.InDryRun() {
			from = now.NodeName
		}
		return o.MoveGroupWith(nil, flags, input)
	}
}
