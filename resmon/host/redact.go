package host

import (
	"errors"
	"sync"

	"clusd/internal/text/redact"
	"clusd/resmon/types"
)

// passwords removes a resource's passwords from the texts that leave the host. It keeps those of
// earlier configurations, because a running program may still print them.
type passwords struct {
	mu     sync.Mutex // guards filter; no other lock is taken under it
	filter redact.Filter
}

func (p *passwords) add(spec *types.Resource) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.filter = spec.Passwords(p.filter)
}

func (p *passwords) remove(text string) string {
	p.mu.Lock()
	filter := p.filter
	p.mu.Unlock()
	return filter.Apply(text)
}

// removeFrom is remove for an error. It keeps where another attempt may succeed, and returns nil for
// nil.
func (p *passwords) removeFrom(err error) error {
	if err == nil {
		return nil
	}
	return &types.Failure{Retry: types.RetryAfter(err), Err: errors.New(p.remove(err.Error()))}
}
