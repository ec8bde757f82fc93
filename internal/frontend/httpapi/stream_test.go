package httpapi

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"reflect"
	"strings"
	"testing"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/internal/api/bulk"
	"clusd/internal/api/control"
	"clusd/internal/frontend/httpapi/state"
	"clusd/opnums/admin"
)

// mirror holds what a client knows: objects by list and ID.
type mirror map[[2]string]string

// apply applies the data of a state or change event.
func (m mirror) apply(f *fixture, data string) mirror {
	var lists map[string]json.RawMessage
	f.ok(json.Unmarshal([]byte(data), &lists))
	for name, list := range lists {
		switch name {
		case "cluster":
			m[[2]string{name}] = string(list)
		case "deleted":
			var deleted map[string][]string
			f.ok(json.Unmarshal(list, &deleted))
			for from, ids := range deleted {
				for _, id := range ids {
					delete(m, [2]string{from, id})
				}
			}
		default:
			var objects []map[string]any
			f.ok(json.Unmarshal(list, &objects))
			for _, o := range objects {
				m[[2]string{name, o["id"].(string)}] = fmt.Sprint(o)
			}
		}
	}
	return m
}

// After random changes, a client that has applied the events knows what a full read returns.
func TestStreamConverges(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	u := f.browser("admin")
	stream := u.events()
	known := mirror{}.apply(f, stream.until("state", ""))
	random := rand.New(rand.NewPCG(1, 2))
	steps := [][2]string{
		{"POST /groups", `{"name":"gA","resources":[{"name":"rA","type":"Generic Application","private":{"CommandLine":"x"}}]}`},
		{"POST /resources", `{"name":"rA","type":"Generic Application","group":"gB"}`},
		{"POST /groups/gA/online", ""},
		{"POST /resources/rA/offline", ""},
		{"PATCH /groups/gA", `{"name":"gB"}`},
		{"PATCH /resources/rA", `{"dependencies":[["rB"]]}`},
		{"PATCH /resources/rA/properties", `{"private":{"CommandLine":"/B"}}`},
		{"PUT /resources/rA/maintenance", `{"enabled":true}`},
		{"DELETE /groups/gA?force=true", ""},
	}
	for range 80 {
		step := steps[random.IntN(len(steps))]
		names := strings.NewReplacer("gA", fmt.Sprint("g", random.IntN(3)), "gB", fmt.Sprint("g", random.IntN(3)),
			"rA", fmt.Sprint("r", random.IntN(3)), "rB", fmt.Sprint("r", random.IntN(3)))
		u.do(names.Replace(step[0]), names.Replace(step[1])) // many are refused
		u.want(200, "GET /nodes", "")                        // so that the cache sees every step
	}
	f.ok(f.db.Update(t.Context(), registry.Who{}, func(tx *registry.Tx) error { // a value of the wrong type
		key, err := tx.OpenKey(registry.Root, schema.KeyGroups+`\`+f.id(schema.ClassGroup, "Available Storage"))
		if err != nil {
			return err
		}
		return tx.SetDWord(key, schema.ValDescription, 1)
	}))
	u.want(200, "PATCH /cluster/properties", `{"common":{"Description":"the end"}}`)
	for pings := 0; ; {
		switch name, data := stream.next(); name {
		case "change":
			f.check("Change", []byte(data))
			known.apply(f, data)
		case "ping":
			pings++
		}
		full, err := state.NewCache(f.db, f.server.cfg.Engine).Current(f.admin)
		f.ok(err)
		want := mirror{}.apply(f, string(full.JSON()))
		if reflect.DeepEqual(known, want) {
			return
		}
		if pings > 10 {
			t.Fatalf("the client knows\n%v\nbut the state is\n%v", known, want)
		}
	}
}

func TestStreamEvents(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	u := f.browser("admin")
	u.want(201, "POST /groups", shop)
	u.await("GET /groups/Shop", `"state":"Online"`)
	stream := f.browser("reader").events()
	stream.until("overview", `"well":true`)
	u.want(200, "PATCH /resources/db/properties", `{"private":{"CommandLine":"/bin/other"}}`)
	if change := stream.until("change", `"name":"db"`); strings.Contains(change, `"name":"app"`) {
		t.Errorf("the event has an object that did not change: %s", change)
	}
	f.monitor.Fail(f.id(schema.ClassResource, "app"), "it rains")
	stream.until("overview", "it rains")
	u.want(200, "PATCH /cluster/properties", `{"common":{"Security Descriptor":""}}`) // the default has no readers
	stream.until("error", "ERROR_ACCESS_DENIED")

	for range streamQuota.perAccount {
		stream = u.events()
	}
	u.want(http.StatusTooManyRequests, "GET /events", "")
	f.server.Shutdown(context.WithoutCancel(t.Context()))
	stream.until("error", "SHUTTING_DOWN")
}

// BenchmarkThousandGroups measures loading 1,000 groups with two resources each, and the time from
// sending a change to receiving its event. "write" is the same change without a stream.
func BenchmarkThousandGroups(b *testing.B) {
	f := newFixture(b)
	for batch := range 10 {
		var r bulk.CreateRequest
		for i := range 100 {
			group := fmt.Sprint("G", batch*100+i)
			r.Objects = append(r.Objects, bulk.Object{Ref: bulk.Ref{Class: bulk.ClassGroup, Name: group}})
			for _, name := range []string{"a", "b"} {
				r.Objects = append(r.Objects, bulk.Object{Ref: bulk.Ref{Class: bulk.ClassResource, Name: group + name}, Type: "Generic Application", Group: group})
			}
		}
		in, err := json.Marshal(r)
		f.ok(err)
		_, err = f.admin.Control(admin.ControlRequest{Code: control.CreateObjects.Code, Input: in})
		f.ok(err)
	}
	u, n := f.browser("admin"), 0
	send := func(request, body string) {
		response := u.open(request, body)
		_, err := io.Copy(io.Discard, response.Body)
		if f.ok(err); response.Body.Close() != nil || response.StatusCode != http.StatusOK {
			b.Fatal(request, response.Status)
		}
	}
	change := func() string {
		n++
		send("PATCH /groups/G5/properties", fmt.Sprintf(`{"common":{"Description":"change %d"}}`, n))
		return fmt.Sprintf(`"change %d"`, n)
	}
	b.Run("cold", func(b *testing.B) {
		for b.Loop() {
			f.server.state = state.NewCache(f.db, f.server.cfg.Engine)
			send("GET /state", "")
		}
	})
	b.Run("warm", func(b *testing.B) {
		for b.Loop() {
			send("GET /state", "")
		}
	})
	b.Run("write", func(b *testing.B) {
		for b.Loop() {
			change()
		}
	})
	stream := u.events()
	b.Run("event", func(b *testing.B) {
		for b.Loop() {
			for text, data := change(), ""; !strings.Contains(data, text); {
				_, data = stream.next()
			}
		}
	})
}
