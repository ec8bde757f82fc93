package eventhook

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httptrace"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/failover"
	"clusd/failover/detect"
	"clusd/failover/engine"
	"clusd/internal/api/alert"
	"clusd/internal/testkit/testnode"
)

const patience = 30 * time.Second

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func receive(t *testing.T, events <-chan Event) Event {
	t.Helper()
	select {
	case e := <-events:
		return e
	case <-time.After(patience):
		t.Fatal("no event")
		return Event{}
	}
}

// webhook returns a receiver that answers with the status that handle returns.
func webhook(t *testing.T, name string, handle func(context.Context, Event) int) alert.Receiver {
	t.Helper()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var e Event
		if body, err := io.ReadAll(r.Body); err == nil && json.Unmarshal(body, &e) == nil {
			w.WriteHeader(handle(r.Context(), e))
		}
	}))
	t.Cleanup(server.Close)
	return alert.Receiver{Name: name, Settings: alert.Settings{Webhook: server.URL}}
}

func collector(t *testing.T, name string) (alert.Receiver, <-chan Event) {
	t.Helper()
	events := make(chan Event, 100)
	return webhook(t, name, func(_ context.Context, e Event) int { events <- e; return http.StatusOK }), events
}

// Records in the engine's formats become events, once each, although another receiver hangs.
func TestEvents(t *testing.T) {
	db := testnode.OpenDB(t)
	set := func(name string, v any) {
		data, isBytes := v.([]byte)
		if !isBytes {
			var err error
			data, err = json.Marshal(v)
			check(t, err)
		}
		testnode.Update(t, db, func(tx *registry.Tx) error { return tx.SetVolatile(name, data) })
	}
	set(groupRecord+"old", failover.GroupLive{State: failover.GroupFailed})
	works, events := collector(t, "works")
	hangs := webhook(t, "hangs", func(ctx context.Context, _ Event) int { <-ctx.Done(); return http.StatusOK })
	defer Start(t.Context(), Config{DB: db, Timeout: time.Hour, InFile: []alert.Receiver{hangs, works}}).Stop()
	moved := func(from uint32) engine.Entry {
		return engine.Entry{GroupName: "a\nb", NodeNames: map[uint32]string{2: "N2"}, Action: failover.Action{
			Kind: failover.ActionMoved, Move: &failover.Record{From: from, To: 1, Kind: failover.MoveNodeLoss},
			Reason: failover.Reason{Cause: `x failed; last output: "secret"`, Rule: "a rule"},
		}}
	}
	failed := failover.ResourceLive{Group: "g", Failure: `it rains; last output: "secret"`, FailedAt: 5, FailedOn: 1}
	set(groupRecord+"old", failover.GroupLive{State: failover.GroupFailed})
	for range 2 {
		set(resourceRecord+"r", failed)
		set(groupRecord+"g", failover.GroupLive{Owner: 1, State: failover.GroupFailed})
		set(schema.VolatileInterface+"i", []byte{byte(detect.InterfaceFailed)})
	}
	set(groupRecord+"g", failover.GroupLive{Owner: 1, State: failover.GroupOnline})
	set(schema.VolatileInterface+"i", []byte{byte(detect.InterfaceUp)})
	set(historyRecord+"0000", moved(0))
	set(historyRecord+"0001", engine.Entry{Action: failover.Action{Kind: failover.ActionNote}, Observed: &engine.Observation{}})
	set(historyRecord+"0002", moved(2))
	for _, want := range []string{
		"C1 resource-failed warning: resource r has failed on N1 (it rains)",
		"C1 group-failed error: group g has failed on N1 ()",
		"C1 interface-failed warning: interface i cannot reach other nodes ()",
		"C1 group-recovered info: group g is online again on N1 ()",
		"C1 interface-recovered info: interface i is up again ()",
		`C1 group-moved warning: moved a\x0ab from N2 to N1 (node-loss) (x failed; a rule)`,
	} {
		e := receive(t, events)
		if got := fmt.Sprintf("%s %s %s: %s (%s)", e.Cluster, e.Kind, e.Severity, e.Text, e.Reason); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

// A new leader skips what the old one has recorded. The queue is bounded, and a rejection is final.
func TestSender(t *testing.T) {
	db := testnode.OpenDB(t)
	var sent []string
	s := newSender(Config{DB: db, Timeout: patience, Retries: []time.Duration{0, 0}}, webhook(t, "test", func(_ context.Context, e Event) int {
		sent = append(sent, e.ID)
		return cmp.Or(map[int]int{2: http.StatusBadGateway, 3: http.StatusBadGateway, 5: http.StatusNotFound}[len(sent)], http.StatusOK)
	}))
	for i := range uint64(maxQueued + 10) {
		s.observe(&registry.Change{}, []Event{{ID: fmt.Sprint(i), Time: time.Now(), at: position{1, i}}})
	}
	if len(s.queue) != maxQueued || s.queue[0].at[1] != 10 {
		t.Errorf("%d events from %v", len(s.queue), s.queue[0].at)
	}
	s.record(t.Context(), position{1, maxQueued + 5})
	s.drain(t.Context())
	if got, want := fmt.Sprint(sent), "[4102 4103 4103 4103 4104 4105]"; got != want {
		t.Errorf("sent %s, want %s", got, want)
	}
	s.observe(&registry.Change{}, []Event{{Time: time.Now(), at: position{1, maxQueued + 9}}, {at: position{2}}})
	if e := s.next(); e != nil {
		t.Errorf("a recorded or an old event would be sent: %v", e.at)
	}
	if got := fmt.Sprint(s.conditions()); !strings.Contains(got, `events for receiver "test" were lost`) {
		t.Errorf("after later deliveries, the conditions are %s", got)
	}
}

// An event outlasts its retries while the receiver is unreachable, and follows a corrected setting.
func TestUnreachableReceiver(t *testing.T) {
	closed := httptest.NewServer(nil)
	closed.Close()
	s := newSender(Config{DB: testnode.OpenDB(t), Timeout: patience, Retries: []time.Duration{time.Millisecond}},
		alert.Receiver{Settings: alert.Settings{Webhook: closed.URL}})
	corrected, events := collector(t, "")
	attempts := 0
	ctx := httptrace.WithClientTrace(t.Context(), &httptrace.ClientTrace{GetConn: func(string) {
		if attempts++; attempts == 5 {
			s.receiver.Store(&corrected)
		}
	}})
	s.deliver(ctx, &Event{Time: time.Now()})
	if len(events) != 1 || s.conditions() != nil {
		t.Errorf("%d events after %d attempts; conditions %v", len(events), attempts, s.conditions())
	}
}

func TestChecks(t *testing.T) {
	db := testnode.OpenDB(t)
	script := alert.Receiver{Name: alert.FileScript, Settings: alert.Settings{Script: filepath.Join(t.TempDir(), "absent")}}
	s := Start(t.Context(), Config{DB: db, InFile: []alert.Receiver{script}})
	defer s.Stop()
	s.checkScripts()
	testnode.Wait(t, func() error {
		if got := fmt.Sprint(db.Conditions().List()); !strings.Contains(got, "absent: no such file") {
			return fmt.Errorf("the conditions are %s", got)
		}
		return nil
	})
	db.OnAsked(s.Handler(nil))
	check(t, s.compareFiles())
	db.OnAsked(new(Service).Handler(nil))
	if err := s.compareFiles(); fmt.Sprint(err) != "events.script differs on N1" {
		t.Errorf("a node without the script: %v", err)
	}
}

func TestWebhook(t *testing.T) {
	events, release := make(chan Event, 1), make(chan struct{})
	mux := http.NewServeMux()
	mux.HandleFunc("POST /ok", func(_ http.ResponseWriter, r *http.Request) {
		var e Event
		if json.NewDecoder(r.Body).Decode(&e) == nil && r.Header.Get("Content-Type") == "application/json" {
			events <- e
		}
	})
	mux.HandleFunc("/busy", func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusServiceUnavailable) })
	mux.HandleFunc("/hang-secret", func(http.ResponseWriter, *http.Request) { <-release })
	mux.Handle("/moved", http.RedirectHandler("/ok", http.StatusTemporaryRedirect))
	mux.HandleFunc("/echo-secret", func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Location", "%"+r.URL.Path)
		w.WriteHeader(http.StatusFound)
	})
	server := httptest.NewServer(mux)
	defer server.Close()
	defer close(release)
	e := &Event{Text: `"},{"x`}
	check(t, send(t.Context(), alert.Settings{Webhook: server.URL + "/ok"}, e, time.Now()))
	if got := receive(t, events); got.Text != e.Text {
		t.Errorf("got %q", got.Text)
	}
	for path, final := range map[string]bool{"/busy": false, "/moved": true, "/absent": true, "/echo-secret": false} {
		if err := post(t.Context(), alert.Settings{Webhook: server.URL + path}, nil); err == nil || errors.Is(err, errRejected) != final || strings.Contains(err.Error(), "secret") {
			t.Errorf("%s: %v", path, err)
		}
	}
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	if err := post(ctx, alert.Settings{Webhook: server.URL + "/hang-secret"}, nil); err == nil || strings.Contains(err.Error(), "secret") {
		t.Errorf("a webhook that hangs: %v", err)
	}
}

func TestScript(t *testing.T) {
	dir := t.TempDir()
	script := func(name, text string) string {
		path := filepath.Join(dir, name)
		check(t, os.WriteFile(path, []byte("#!/bin/sh\ncd '"+dir+"'\n"+text), 0o700))
		return path
	}
	e := &Event{Kind: "decision", Text: `$(touch run); "x`}
	check(t, runScript(t.Context(), script("works", `{ echo "$# $CLUSD_EVENT_KIND $CLUSD_EVENT_TEXT"; cat; } >out`), e))
	line, err := json.Marshal(e)
	check(t, err)
	if got, want := testnode.ReadFile(t, filepath.Join(dir, "out")), "0 decision "+e.Text+"\n"+string(line)+"\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	if err = runScript(t.Context(), script("fails", "exit 3"), e); err == nil || !strings.Contains(err.Error(), "exit status 3") {
		t.Errorf("a script that fails: %v", err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	if err = runScript(ctx, script("hangs", "sleep 1000"), e); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("a script that hangs: %v", err)
	}
}
