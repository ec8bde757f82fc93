package scope

import "sync"

// proof keeps the result of the scan that has found a scope empty, for the rest of a stop. The type, the
// host and the final check each ask for that result.
type proof struct {
	mu     sync.Mutex
	stops  int // stops in progress
	starts int // programs that were started
	holds  bool
}

// BeginStop announces a stop. Until end is called, a Whole scope that a scan has found empty counts as
// empty without another scan, unless a program is started in it.
func (s *Scope) BeginStop() (end func()) {
	p := &s.proof
	p.mu.Lock()
	defer p.mu.Unlock()
	p.stops++
	return func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.stops--
		p.holds = false
	}
}

// started ends the proof, also that of a scan in progress.
func (p *proof) started() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.starts++
	p.holds = false
}

// search returns the result of find, or nothing if an earlier result still proves that.
func (p *proof) search(find func() ([]int, error)) ([]int, error) {
	p.mu.Lock()
	holds, starts := p.holds, p.starts
	p.mu.Unlock()
	if holds {
		return nil, nil
	}
	pids, err := find()
	p.mu.Lock()
	defer p.mu.Unlock()
	p.holds = err == nil && len(pids) == 0 && p.stops > 0 && p.starts == starts
	return pids, err
}
