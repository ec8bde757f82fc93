package opnums

import (
	"bytes"
	"fmt"
	"strings"
	"sync"
	"testing"

	"clusd/internal/api/reason"
	"clusd/msrpc/ndr"
	"clusd/opnums/win32"
	"clusd/opnums/wire"
)

// A reason follows the output only if the call asks for it. Concurrent calls of one association each
// get their own.
func TestReasonFollowsItsOwnCall(t *testing.T) {
	t.Parallel()
	const createGroup = 42
	plain := newServer(t).client(administrator())
	asking := *plain
	asking.object = wantsReasons
	var wg sync.WaitGroup
	for i := range 8 {
		in := wire.CreateGroupIn{GroupName: fmt.Sprint("G", i)}
		wantStatus(t, "create", must[wire.CreateGroupOut](t, plain, createGroup, in).Status, 0)
		wg.Go(func() {
			stub, err := ndr.Append(nil, plain.format, &in)
			if err != nil {
				t.Error(err)
			}
			bare, err := plain.raw(t.Context(), createGroup, stub)
			if n, failed := ndr.Decode(bare, plain.format, new(wire.CreateGroupOut)); err != nil || failed != nil || n != len(bare) {
				t.Errorf("a client that did not ask got % x: %v, %v", bare, err, failed)
			}
			long, err := asking.raw(t.Context(), createGroup, stub)
			rest, same := bytes.CutPrefix(long, bare)
			if why := reason.Parse(rest, win32.ErrObjectAlreadyExists); err != nil || !same || why == nil || !strings.Contains(why.Text, in.GroupName) {
				t.Errorf("%s: got %q: %v", in.GroupName, long, err)
			}
		})
	}
	wg.Wait()
}
