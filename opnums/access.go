package opnums

import (
	"fmt"
	"runtime"
	"sync"
	"weak"

	"clusd/clusdb"
	"clusd/clusdb/sd"
	"clusd/msrpc/auth"
	"clusd/opnums/admin"
)

// access is a row's column: who may call the method, in which state of this node, and whether the
// call runs on a worker because it may wait.
type access uint8

const (
	free    access = iota // anyone, in any state: methods that this server never carries out
	open                  // the handler judges the access asked for
	openAll               // All, although only a handle is made
	read                  // Read
	scan                  // Read, on a worker: much to read
	lists                 // the same, also of what a node has that does not serve yet
	wait                  // Read, on a worker: until an event comes
	release               // Read; a null handle is an error, not a fault
	control               // by the control code
	change                // All, while the database takes changes
	enroll                // the same, with handles that have Read: there is none of a group set without All
)

type accessRule struct {
	level  admin.Level
	state  clusdb.State
	blocks bool
}

func (a access) rule() accessRule {
	switch a {
	case free, release: // who has a handle may give it back, also on a node without a lease
		return accessRule{}
	case open:
		return accessRule{admin.LevelNone, clusdb.StateReadOnly, false}
	case openAll:
		return accessRule{admin.LevelAll, clusdb.StateReadOnly, false}
	case read:
		return accessRule{admin.LevelRead, clusdb.StateReadOnly, false}
	case scan, lists, wait:
		return accessRule{admin.LevelRead, clusdb.StateReadOnly, true}
	case control:
		return accessRule{admin.LevelRead, clusdb.StateReadOnly, true}
	case change:
		return accessRule{admin.LevelAll, clusdb.StateReadWrite, true}
	case enroll:
		return accessRule{admin.LevelRead, clusdb.StateReadWrite, true}
	}
	panic("opnums: access without a rule")
}

// reads says whether methods read little of the database and do nothing else that takes time.
func (a access) reads() bool {
	r := a.rule()
	return !r.blocks && r.state != clusdb.StateNone
}

// admit checks the state of this node and then the caller's access level.
func (c *call) admit() error {
	rule := c.op.access.rule()
	if rule.level == admin.LevelRead && c.isV2() {
		rule.level = admin.LevelAll // version 2 has no other level
	}
	if err := c.admitAt(rule.state, rule.level); err != nil {
		return err
	}
	if c.op.access == scan || c.op.access == lists {
		return c.rpc.TakeTurn()
	}
	return nil
}

// admitAt has the session check the request with the levels that its handles were opened with.
func (c *call) admitAt(state clusdb.State, need admin.Level) error {
	granted := make([]admin.Level, 0, maxHandles)
	for _, obj := range c.args {
		if h, ok := obj.(interface{ granted() admin.Level }); ok {
			granted = append(granted, h.granted())
		}
	}
	if err := c.session.Admit(state, need, granted...); err != nil {
		return err
	}
	c.changes = state == clusdb.StateReadWrite
	return nil
}

// Who identifies the caller for the history and the audit log. With Token and TakeTurn it
// implements admin.Client.
func (c *call) Who() clusdb.Who {
	id := c.rpc.Identity
	who := clusdb.Who{SID: id.SID, User: id.User, Call: c.op.name}
	if id.Domain != "" {
		who.User = id.Domain + `\` + id.User
	}
	if c.rpc.Remote != nil {
		who.Remote = c.rpc.Remote.String()
	}
	return who
}

// Token returns the caller's access token.
func (c *call) Token() (*sd.Token, error) { return c.tokens.of(c.rpc.Identity) }

// TakeTurn waits until the RPC server lets this call do CPU-intensive work.
func (c *call) TakeTurn() error { return c.rpc.TakeTurn() }

// tokens keeps the token of each identity for as long as its security context has that, and no longer: nothing here keeps a logon in memory.
type tokens struct {
	mu sync.RWMutex
	m  map[weak.Pointer[auth.Identity]]*sd.Token // guarded by mu
}

func (t *tokens) of(id *auth.Identity) (*sd.Token, error) {
	key := weak.Make(id)
	t.mu.RLock()
	token := t.m[key]
	t.mu.RUnlock()
	if token != nil {
		return token, nil
	}
	user := id.SID
	if id.Anonymous {
		user = ""
	}
	token, err := sd.NewToken(user, id.Groups...)
	if err != nil {
		return nil, fmt.Errorf("caller %s: %w", id.User, err)
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.m == nil {
		t.m = make(map[weak.Pointer[auth.Identity]]*sd.Token)
	}
	if t.m[key] == nil { // else another call was quicker
		t.m[key] = token
		runtime.AddCleanup(id, t.forget, key)
	}
	return t.m[key], nil
}

func (t *tokens) forget(id weak.Pointer[auth.Identity]) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.m, id)
}
