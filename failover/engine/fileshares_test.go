package engine

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/failover"
	"clusd/internal/api/fileserver"
	"clusd/resmon"
)

// A file server learns of the shares that start with it, and a share whether its server stops too.
func TestFileServerInput(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		m := w.list[0]
		w.group("g", "server", "first", "second", "app")
		w.must(m.db.Update(t.Context(), w.who, func(tx *registry.Tx) error {
			var errs []error
			for id, kind := range map[string]string{"server": fileserver.Type, "first": fileserver.ShareType, "second": fileserver.ShareType, "app": "Generic Application"} {
				key, err := tx.OpenKey(registry.Root, schema.KeyResources+`\`+id)
				errs = append(errs, err, tx.SetString(key, schema.ValType, kind))
				if id != "server" {
					errs = append(errs, tx.SetString(key, schema.ValDependencies, "([server])"))
				}
			}
			return errors.Join(errs...)
		}))
		seen := 0
		want := func(kind failover.RequestKind, object string, inputs ...string) {
			t.Helper()
			m.do(failover.Request{Kind: kind, Object: object})
			<-time.After(time.Second)
			var got []string
			done := m.mon.Done()
			for _, c := range done[seen:] {
				if len(c.In) > 0 && (c.Kind == resmon.Online || c.Kind == resmon.Offline) {
					got = append(got, fmt.Sprintf("%s: %s", c.Resource.ID, c.In))
				}
			}
			seen = len(done)
			slices.Sort(got)
			if !slices.Equal(got, inputs) {
				t.Errorf("%s %s: the inputs are %s, want %q", kind, object, strings.Join(got, "; "), inputs)
			}
		}
		want(failover.RequestOnlineGroup, "g", "server: first second")
		want(failover.RequestOfflineResource, "second")
		want(failover.RequestRestartResource, "server", "first: "+fileserver.ServerStops, "server: first")
		want(failover.RequestFailResource, "server", "first: "+fileserver.ServerStops, "server: first")
		want(failover.RequestOfflineGroup, "g", "first: "+fileserver.ServerStops)
	})
}
