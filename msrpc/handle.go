package msrpc

import (
	"crypto/rand"
	"runtime/debug"

	"clusd/msrpc/ndr"
)

// ctxHandle is a context handle of an association group.
type ctxHandle struct {
	iface   *Interface
	obj     any
	rundown func()
}

// NewHandle creates a context handle for obj. The handle is valid on all connections of the group,
// and only for iface. Unless CloseHandle is called first, rundown (which may be nil) runs once
// after the group's last connection and last call have ended. NewHandle fails with FaultNoMemory if
// a handle limit is reached, and with FaultContextMismatch if the group has ended.
func (a *Assoc) NewHandle(iface *Interface, obj any, rundown func()) (ndr.Handle, error) {
	var h ndr.Handle
	if _, err := rand.Read(h[4:]); err != nil { // must be unguessable: presenting it grants access
		return ndr.Handle{}, err
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.ended {
		return ndr.Handle{}, FaultContextMismatch
	}
	if a.peer != nil {
		full := a.peer
		if len(a.handles) < a.maxHandles {
			full = takeBoth(a.peer, a.owner(), handlesOf, 1)
		}
		if full != nil {
			full.refused("handles")
			return ndr.Handle{}, FaultNoMemory
		}
	}
	if a.handles == nil {
		a.handles = make(map[ndr.Handle]ctxHandle)
	}
	a.handles[h] = ctxHandle{iface: iface, obj: obj, rundown: rundown}
	return h, nil
}

// FillHandle sets the object and rundown of a handle that was created without them. This lets a
// handler reserve a handle before it does something that cannot be undone.
func (a *Assoc) FillHandle(h ndr.Handle, obj any, rundown func()) {
	a.mu.Lock()
	defer a.mu.Unlock()
	e := a.handles[h]
	e.obj, e.rundown = obj, rundown
	a.handles[h] = e
}

// Handle returns the object of h, or false if h is null, of another group or interface, or closed.
func (a *Assoc) Handle(h ndr.Handle, iface *Interface) (any, bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	e, ok := a.handles[h]
	if !ok || e.iface != iface {
		return nil, false
	}
	return e.obj, true
}

// CloseHandle removes h and returns its object. The rundown will not run. It returns false in the
// same cases as Handle. If several calls race, exactly one gets the object.
func (a *Assoc) CloseHandle(h ndr.Handle, iface *Interface) (any, bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	e, ok := a.handles[h]
	if !ok || e.iface != iface {
		return nil, false
	}
	delete(a.handles, h)
	if a.peer != nil {
		releaseBoth(a.peer, a.owner(), handlesOf, 1)
	}
	return e.obj, true
}

// Close runs down the remaining handles and refuses new ones. The server calls it when the last
// connection of the group has ended. Tests that create their own Assoc may call it too.
func (a *Assoc) Close() {
	a.mu.Lock()
	handles := a.handles
	a.handles, a.ended = nil, true
	if a.peer != nil {
		releaseBoth(a.peer, a.owner(), handlesOf, int64(len(handles)))
	}
	a.mu.Unlock()
	for _, e := range handles {
		if e.rundown != nil {
			a.runDown(e)
		}
	}
}

// runDown runs one rundown and recovers from a panic, so that the other rundowns still run.
func (a *Assoc) runDown(e ctxHandle) {
	defer func() {
		if p := recover(); p != nil {
			a.log.Error().Interface("panic", p).Str("interface", e.iface.Name).Bytes("stack", debug.Stack()).Msg("rundown panicked")
		}
	}()
	e.rundown()
}

// hasHandles reports whether the group has context handles.
func (a *Assoc) hasHandles() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return len(a.handles) > 0
}
