package failover

import (
	"testing"
	"time"
)

// After an outage of all nodes, sequence numbers continue above those that clients have seen.
func TestSequencesAfterOutage(t *testing.T) {
	s := &State{}
	c := &Config{Groups: map[string]*GroupConfig{"G": {}}, Resources: map[string]*ResourceConfig{"R": {Group: "G"}}}
	Step(s, Event{Kind: EventConfig, At: time.Hour, Config: c})
	before := time.Hour.Milliseconds()
	if g, r := s.Live.Groups["G"].Sequence, s.Live.Resources["R"].Sequence; g < uint64(before) || r < uint64(before) {
		t.Errorf("group %d, resource %d, want at least %d", g, r, before)
	}
}
