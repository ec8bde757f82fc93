package main

import (
	"errors"
	"strings"

	"clusd/opnums/client"
)

// twice makes a verb of a call that may be made twice: its answer is lost with the connection when the address of the cluster, which the client
// talks to, moves with the groups. Done is what the second call is told when the first one was heard.
func twice(done client.Status, call work) work {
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

// once makes work of a call that does more when it is made twice. When its answer was lost, it is not made again; that it was heard shows while the
// object is on its way.
func once(call func(o *client.Object) error) work {
	var lost, done bool
	return func(_ *client.Client, o *client.Object, _ []string) error {
		if done {
			return nil
		}
		if lost {
			state, _, err := o.State()
			if err == nil && !strings.HasSuffix(state, "Pending") {
				err = fail(exitFailure, "the answer was lost, and it is %s: look at clusctl history whether it was done before you ask again", state)
			}
			return err
		}
		err := call(o)
		lost, done = client.Lost(err), err == nil || errors.Is(err, client.Pending)
		return err
	}
}

// removal is twice for calls after which their object is gone: the second one does not find it when the first was heard.
type removal struct{ lost bool }

func (r *removal) note(err error) error {
	r.lost = r.lost || client.Lost(err)
	return err
}

func (r *removal) done(class *client.Class, err error) bool { return r.lost && class.Missing(err) }

const (
	existsAlready  = client.Status(183)  // ERROR_ALREADY_EXISTS, also of a resource that is in the group already
	noDependency   = client.Status(5002) // ERROR_DEPENDENCY_NOT_FOUND
	dependsOnIt    = client.Status(5003) // ERROR_DEPENDENCY_ALREADY_EXISTS
	noResource     = client.Status(5007) // ERROR_RESOURCE_NOT_FOUND
	shuttingDown   = client.Status(5008) // ERROR_SHUTDOWN_CLUSTER
	ownerAlready   = client.Status(5010) // ERROR_OBJECT_ALREADY_EXISTS
	resourceOnline = client.Status(5019) // ERROR_RESOURCE_ONLINE, also of one that would depend on what is not online
	invalidState   = client.Status(5023) // ERROR_INVALID_STATE, of what is pending
	noOwner        = client.Status(5042) // ERROR_CLUSTER_NODE_NOT_FOUND, also of a node that is no possible owner
	notPaused      = client.Status(5058) // ERROR_CLUSTER_NODE_NOT_PAUSED
	draining       = client.Status(5962) // ERROR_CLUSTER_NODE_EVACUATION_IN_PROGRESS
)

// toOther makes work of a call with the object and another one, which the argument names; done is as twice takes it.
func toOther(done client.Status, class *client.Class, do func(o, other *client.Object) error) work {
	return twice(done, func(c *client.Client, o *client.Object, args []string) error {
		return c.With(class, args[0], func(x *client.Object) error { return do(o, x) })
	})
}
