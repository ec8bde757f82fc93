package types

import (
	"sync"

	"clusd/internal/host/unitgate"
)

// permit is what systemd needs in order to start the units of a service. It is held from the start
// to the stop, except while the service is suspended.
type permit struct {
	name string

	mu   sync.Mutex // guards held, and orders the changes of the permit
	held bool
}

func (p *permit) set(held bool) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.held = held
	if held {
		return unitgate.Grant(p.name)
	}
	return unitgate.Revoke(p.name)
}

// whileHeld restores a permit that was removed, and calls f. It does nothing unless the permit is
// held. A stop waits for it, so no start that f asks for can follow that stop.
func (p *permit) whileHeld(f func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.held {
		_ = unitgate.Grant(p.name) // the next poll retries
		f()
	}
}
