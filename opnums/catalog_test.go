package opnums

import (
	"errors"
	"fmt"
	"sync"
	"testing"

	"clusd/opnums/win32"
	"clusd/opnums/wire"
)

// Many clients make resources at the same time. Each of them changes the list that all the others
// have to read, and nobody is told ERROR_BUSY: they queue.
func TestManyMakeResources(t *testing.T) {
	t.Parallel()
	const clients, each = 24, 2
	s := newServer(t)
	s.fill(t, 30) // a list that takes longer to read than a change to make
	errs := make([]error, clients)
	var wg sync.WaitGroup
	for i := range clients {
		c := s.client(administrator())
		wg.Go(func() {
			g := must[wire.OpenGroupOut](t, c, 41, wire.OpenGroupIn{GroupName: fmt.Sprint("group ", i)}).Group
			for n := range each {
				out, err := invoke[wire.CreateResourceIn, wire.CreateResourceOut](c, 9, wire.CreateResourceIn{
					Group: g, ResourceName: fmt.Sprintf("new %d of %d", n, i), ResourceType: "Generic Application",
				})
				if err == nil && out.Status != 0 {
					err = win32.Status(out.Status)
				}
				errs[i] = errors.Join(errs[i], err)
			}
		})
	}
	wg.Wait()
	if err := errors.Join(errs...); err != nil {
		t.Error(err)
	}
}
