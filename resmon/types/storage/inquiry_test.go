//go:build system || long

package storage

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"clusd/internal/testkit/tooltest"
	"clusd/resmon/types"
	"clusd/resmon/types/typetest"
)

// A witness on an unresponsive file server fails at its timeout, although every access to the share
// hangs.
func TestWitnessHangs(t *testing.T) {
	dir := t.TempDir()
	// Its reader would be the file server.
	server, err := unix.Open("/dev/fuse", unix.O_RDWR|unix.O_CLOEXEC, 0)
	if err != nil {
		t.Fatal(err)
	}
	if err = unix.Mount("share", dir, "fuse", 0, fmt.Sprintf("fd=%d,rootmode=40700,user_id=0,group_id=0", server)); err != nil {
		t.Fatal(err)
	}
	defer tooltest.Shell(t, "umount -l %s", dir)
	w := witness(nil, types.Resource{Properties: types.Properties{"SharePath": dir}})
	for range 2 {
		ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
		defer cancel()
		failed := make(chan error, 1)
		go func() { failed <- w.IsAlive(ctx) }()
		select {
		case err = <-failed:
			if err == nil || !strings.Contains(err.Error(), "does not answer") {
				t.Errorf("a share that hangs: %v", err)
			}
		case <-time.After(typetest.Patience):
			t.Error("the check hangs, too")
		}
	}
	if err = unix.Close(server); err != nil { // hung calls get an error
		t.Fatal(err)
	}
	typetest.Until(t, "the share says why", func() (string, bool) {
		err := w.IsAlive(t.Context())
		return fmt.Sprint(err), err != nil && strings.Contains(err.Error(), "not a directory")
	})
}
