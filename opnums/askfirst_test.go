package opnums

import (
	"fmt"
	"testing"

	"clusd/opnums/admin"
	"clusd/resmon"
)

// A new disk answers control codes before the engine has planned anything for it.
func TestNewDiskAnswers(t *testing.T) {
	t.Parallel()
	s := newLiveServer(t)
	s.monitor.Answer(func(r resmon.ControlRequest) ([]byte, uint32) { return []byte(r.Resource.Name), 0 })
	c := s.client(administrator())
	for i := range 20 {
		name := fmt.Sprint("disk ", i)
		disk := c.makeResource(t, c.makeGroup(t, name), name, admin.TypePhysicalDisk)
		if got := string(c.ask(t, disk, 0x01000191, nil)); got != name {
			t.Errorf("%s: %q", name, got)
		}
	}
}
