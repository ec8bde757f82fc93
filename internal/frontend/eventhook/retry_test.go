package eventhook

import (
	"context"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"clusd/internal/api/alert"
	"clusd/internal/testkit/testnode"
)

func impatientConfig(t *testing.T) Config {
	t.Helper()
	return Config{DB: testnode.OpenDB(t), Timeout: patience, Retries: []time.Duration{0}}
}

// A temporary refusal is repeated for an hour. An event that has waited behind it still gets its
// turn.
func TestTemporaryRefusals(t *testing.T) {
	attempts := map[string]int{}
	s := newSender(impatientConfig(t), webhook(t, "ops", func(_ context.Context, e Event) int {
		attempts[e.ID]++
		if e.ID == "behind" || attempts[e.ID] > 20 {
			return http.StatusOK
		}
		return []int{http.StatusRequestTimeout, http.StatusTooManyRequests, http.StatusBadGateway}[attempts[e.ID]%3]
	}))
	old := time.Now().Add(-maxAge - time.Minute)
	s.enqueue(Event{ID: "old", Time: old, at: position{1}}, Event{ID: "behind", Time: old, at: position{2}},
		Event{ID: "new", Time: time.Now(), at: position{3}})
	s.drain(t.Context())
	if got := fmt.Sprint(attempts); got != "map[behind:1 new:21 old:1]" || s.trouble.lost != 1 {
		t.Errorf("attempts %s, %d lost", got, s.trouble.lost)
	}
}

func TestRetryAfter(t *testing.T) {
	var times []time.Time
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		times = append(times, time.Now())
		if len(times) == 1 {
			w.Header().Set("Retry-After", "1")
			w.WriteHeader(http.StatusTooManyRequests)
		}
	}))
	defer server.Close()
	s := newSender(impatientConfig(t), alert.Receiver{Settings: alert.Settings{Webhook: server.URL}})
	s.deliver(t.Context(), &Event{Time: time.Now()})
	if len(times) != 2 || times[1].Sub(times[0]) < time.Second {
		t.Errorf("attempts at %v", times)
	}
	now := time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC)
	for header, want := range map[string]time.Duration{
		"": 0, "-1": 0, "soon": 0, "86400": maxRetryAfter, "Fri, 01 Jan 2027 00:02:00 GMT": 2 * time.Minute, "Thu, 01 Jan 2026 00:00:00 GMT": 0,
	} {
		if got := retryAfter(header, now); got != want {
			t.Errorf("%q: got %v, want %v", header, got, want)
		}
	}
}

func FuzzRetryAfter(f *testing.F) {
	f.Add("4294967295")
	f.Add("Fri, 01 Jan 9999 00:02:00 GMT")
	f.Fuzz(func(t *testing.T, header string) {
		if wait := retryAfter(header, time.Now()); wait < 0 || wait > maxRetryAfter {
			t.Errorf("waits for %v", wait)
		}
	})
}

// A script that fails may have had effects, so only one that asks for it is run again and again.
func TestScriptAttempts(t *testing.T) {
	cfg := impatientConfig(t)
	for code, want := range map[int]int{1: scriptAttempts, exitTempFail: 10} {
		path := filepath.Join(t.TempDir(), "script")
		text := fmt.Sprintf("#!/bin/sh\necho >>\"$0.out\"\n[ $(wc -l <\"$0.out\") = 10 ] || exit %d\n", code)
		check(t, os.WriteFile(path, []byte(text), 0o700))
		newSender(cfg, alert.Receiver{Settings: alert.Settings{Script: path}}).deliver(t.Context(), &Event{Time: time.Now()})
		if got := len(testnode.ReadFile(t, path+".out")); got != want {
			t.Errorf("exit code %d: %d runs, want %d", code, got, want)
		}
	}
}

func TestNewCertificateAuthority(t *testing.T) {
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	server.StartTLS()
	defer server.Close()
	dir := t.TempDir()
	t.Setenv("SSL_CERT_DIR", dir)
	if err := post(t.Context(), alert.Settings{Webhook: server.URL}, nil); !strings.Contains(fmt.Sprint(err), "unknown authority") || errors.Is(err, errRejected) {
		t.Fatalf("before the installation: %v", err)
	}
	installAuthority(t, dir, server)
	check(t, post(t.Context(), alert.Settings{Webhook: server.URL}, nil))
}

func installAuthority(t *testing.T, dir string, of *httptest.Server) {
	t.Helper()
	text := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: of.Certificate().Raw})
	check(t, os.WriteFile(filepath.Join(dir, "own.pem"), text, 0o600))
}

func TestHelloName(t *testing.T) {
	for _, c := range [][3]string{
		{"node1.example.com", "192.0.2.1:9", "node1.example.com"},
		{"node1", "192.0.2.1:9", "[192.0.2.1]"},
		{"localhost.localdomain", "192.0.2.1:9", "[192.0.2.1]"},
		{"my_node.example.com", "[fe80::1%eth0]:9", "[IPv6:fe80::1]"},
		{"192.0.2.1", "192.0.2.1:9", "[192.0.2.1]"},
	} {
		if got := helloName(c[0], c[1]); got != c[2] {
			t.Errorf("%s: got %s", c, got)
		}
	}
}
