package ops

import (
	"errors"
	"strings"

	"clusd/cmd/clusctl/internal/exit"
	"clusd/opnums/client"
	"clusd/opnums/win32"
)

// Repeatable makes a verb of a call that may be made twice: its answer is lost with the connection
// when the address of the cluster, which the client talks to, moves with the groups. Done is what
// the second call is told when the first one was heard.
func Repeatable(done win32.Status, call Action) Action {
	asked := false
	return func(c *client.Client, o *client.Object, args []string) error {
		err := call(c, o, args)
		if asked && errors.Is(err, done) {
			return nil
		}
		asked = asked || client.Lost(err)
		return err
	}
}

// AtMostOnce makes work of a call that does more when it is made twice. When its answer was lost,
// it is not made again; that it was heard shows while the object is on its way.
func AtMostOnce(call func(o *client.Object) error) Action {
	var lost, done bool
	return func(_ *client.Client, o *client.Object, _ []string) error {
		if done {
			return nil
		}
		if lost {
			state, _, err := o.State()
			if err == nil && !strings.HasSuffix(state, "Pending") {
				err = exit.Errorf(exit.Failure, "the answer was lost, and it is %s: look at clusctl history whether it was done before you ask again", state)
			}
			return err
		}
		err := call(o)
		lost, done = client.Lost(err), err == nil || errors.Is(err, client.Pending)
		return err
	}
}

// Removal is twice for calls after which their object is gone: the second one does not find it when
// the first was heard.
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

// WithOther makes work of a call with the object and another one, which the argument names; done is
// as twice takes it.
func WithOther(done win32.Status, class *client.Class, do func(o, other *client.Object) error) Action {
	return Repeatable(done, func(c *client.Client, o *client.Object, args []string) error {
		return c.With(class, args[0], func(x *client.Object) error { return do(o, x) })
	})
}

// Action is done with an open object and the arguments after its name.
type Action func(c *client.Client, o *client.Object, args []string) error

// MoveGroup moves a group to a node that is named, or away from where it is: when it has left since
// the last call, that was heard.
func MoveGroup(flags uint32) Action {
	from := ""
	return func(c *client.Client, o *client.Object, args []string) error {
		if len(args) > 0 {
			return c.With(client.Nodes, args[0], func(n *client.Object) error { return o.MoveGroup(n, flags) })
		}
		now, err := o.GroupState()
		if err != nil || from != "" && !strings.EqualFold(from, now.NodeName) {
			return err
		}
		from = now.NodeName
		return o.MoveGroup(nil, flags)
	}
}
