//go:build system || long

package eventhook

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"clusd/internal/api/alert"
	"clusd/internal/api/application"
	"clusd/internal/api/health"
	"clusd/internal/testkit/need"
	"clusd/internal/testkit/testnode"
)

const alertmanagerConfig = `
global: {resolve_timeout: 1s}
route: {receiver: test, group_by: ['...'], group_wait: 200ms, group_interval: 200ms}
receivers: [{name: test, webhook_configs: [{url: %q}]}]
`

// alertmanager is Debian's Alertmanager, without peers. It notifies the test.
type alertmanager struct {
	t               *testing.T
	address, config string
	stop            func()

	mu       sync.Mutex
	notified []string
}

func newAlertmanager(t *testing.T) *alertmanager {
	t.Helper()
	need.Programs(t, "prometheus-alertmanager")
	a := &alertmanager{t: t, address: net.JoinHostPort(testnode.Address(1), "19093"), config: filepath.Join(t.TempDir(), "config.yaml")}
	hook := httptest.NewServer(http.HandlerFunc(a.note))
	t.Cleanup(hook.Close)
	check(t, os.WriteFile(a.config, fmt.Appendf(nil, alertmanagerConfig, hook.URL), 0o600))
	a.start()
	return a
}

func (a *alertmanager) start() {
	ctx, cancel := context.WithCancel(a.t.Context())
	cmd := exec.CommandContext(ctx, "prometheus-alertmanager", "--config.file", a.config, "--storage.path", a.t.TempDir(),
		"--web.listen-address", a.address, "--cluster.listen-address", "")
	var log bytes.Buffer
	cmd.Stderr = &log
	check(a.t, cmd.Start())
	a.stop = sync.OnceFunc(func() {
		cancel()
		cmd.Wait()
		if a.t.Failed() {
			a.t.Log(&log)
		}
	})
	a.t.Cleanup(a.stop)
	testnode.Wait(a.t, func() error { return post(ctx, alert.Settings{Webhook: a.url()}, []byte("[]")) })
}

func (a *alertmanager) url() string { return "http://" + a.address + "/api/v2/alerts" }

func (a *alertmanager) note(_ http.ResponseWriter, r *http.Request) {
	var body struct {
		Alerts []struct {
			Status              string
			Labels, Annotations map[string]string
		}
	}
	if json.NewDecoder(r.Body).Decode(&body) != nil {
		return
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, x := range body.Alerts {
		a.notified = append(a.notified, fmt.Sprint(x.Status, " ", x.Labels["alertname"], " ", x.Labels["severity"], ": ", x.Annotations["summary"]))
	}
}

// expect waits for the next notifications, in any order.
func (a *alertmanager) expect(want ...string) {
	a.t.Helper()
	slices.Sort(want)
	testnode.Wait(a.t, func() error {
		a.mu.Lock()
		defer a.mu.Unlock()
		if len(a.notified) < len(want) {
			return fmt.Errorf("got %q, want %q", a.notified, want)
		}
		slices.Sort(a.notified)
		if !slices.Equal(a.notified, want) {
			a.t.Errorf("got %q, want %q", a.notified, want)
		}
		a.notified = nil
		return nil
	})
}

func TestAlertmanager(t *testing.T) {
	t.Parallel()
	a := newAlertmanager(t)
	s := newScene(t, 2)
	s.facts.Nodes[0].Name = markup
	to := newSender(Config{DB: s.service.cfg.DB, Timeout: patience}, alert.Receiver{Settings: alert.Settings{Webhook: a.url(), Format: alert.Alertmanager}})
	send := func(d time.Duration) {
		s.events = nil
		s.wait(d)
		for i := range s.events {
			e := &s.events[i]
			e.ID, e.Cluster = fmt.Sprint(s.checks, "-", i), "C1"
			e.Time = time.Now()
			check(t, to.test(t.Context(), e))
		}
	}
	nodeDown := fmt.Sprintf("node %q is Down", markup)

	s.crash("N1")
	s.facts.Nodes[0].State = "Down"
	send(time.Minute)
	a.expect("firing application-down warning: it crashed; a0 was down for 1s, and now runs on N1", "firing node-down warning: "+nodeDown)

	s.interrupt(0, application.Planned, "it was moved")
	s.setGroup(0, health.Group{State: "Offline", Lacking: true, Nodes: []string{markup}})
	s.interrupt(1, application.NetworkFailed, "its link was down")
	send(time.Minute)
	lasting := []string{"firing node-down critical: " + nodeDown + "; a0 is down", "firing application-down critical: its link was down; a1 is down"}
	a.expect(append(slices.Clone(lasting), "resolved node-down warning: "+nodeDown+"; a0 is down")...)

	// Alertmanager keeps alerts only in memory.
	a.stop()
	a.start()
	ctx, stop := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	wg.Go(func() { to.run(ctx) })
	defer wg.Wait()
	defer stop()
	a.expect(lasting...)

	s.facts.Nodes[0].State = "Up"
	s.each(func(app int) { s.serve(app, "N1") })
	send(2 * time.Minute)
	a.expect("resolved node-down critical: ended: "+nodeDown+"; a0 was down for 1m0s, and now runs on N1",
		"resolved application-down critical: a1 was down for 1m0s, and now runs on N1")

	if err := post(t.Context(), alert.Settings{Webhook: a.url()}, []byte("{}")); !errors.Is(err, errRejected) {
		t.Errorf("another format: %v", err)
	}
}
