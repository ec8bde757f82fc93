//go:build system || long

package eventhook

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"clusd/internal/api/alert"
	"clusd/internal/testkit/need"
	"clusd/internal/testkit/testnode"
)

const eximProgram = "/usr/sbin/exim4"

// exim is Debian's Exim with testdata/exim.conf. The test starts it for each connection, as inetd
// does.
type exim struct {
	t            *testing.T
	dir, address string
}

func startExim(t *testing.T) *exim {
	t.Helper()
	need.Root(t, "to give Exim a configuration")
	need.Programs(t, eximProgram)
	x := &exim{t: t, dir: t.TempDir()}
	check(t, errors.Join(os.Chmod(filepath.Dir(x.dir), 0o755), os.Chmod(x.dir, 0o755), os.Mkdir(filepath.Join(x.dir, "spool"), 0o755)))
	check(t, exec.CommandContext(t.Context(), "chown", "Debian-exim:", filepath.Join(x.dir, "spool")).Run())
	x.write("exim.conf", strings.ReplaceAll(testnode.ReadFile(t, "testdata/exim.conf"), "DIR", x.dir))
	x.write("limit", "1000")
	l, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	check(t, err)
	x.address = l.Addr().String()
	var wg sync.WaitGroup
	wg.Go(func() {
		for {
			conn, closed := l.AcceptTCP()
			if closed != nil {
				return
			}
			wg.Go(func() { x.serve(conn) })
		}
	})
	t.Cleanup(func() {
		l.Close()
		wg.Wait()
	})
	return x
}

func (x *exim) serve(conn *net.TCPConn) {
	defer conn.Close()
	socket, err := conn.File()
	if err != nil {
		x.t.Error(err)
		return
	}
	defer socket.Close()
	cmd := exec.CommandContext(x.t.Context(), eximProgram, "-C", filepath.Join(x.dir, "exim.conf"), "-bs")
	cmd.Stdin, cmd.Stdout = socket, socket
	cmd.Stderr = os.Stderr
	_ = cmd.Run() // it fails if the client hangs up
}

// write replaces a file in one step.
func (x *exim) write(name, text string) {
	path := filepath.Join(x.dir, name)
	check(x.t, errors.Join(os.WriteFile(path+".new", []byte(text), 0o644), os.Rename(path+".new", path)))
}

func (x *exim) log() string {
	text, _ := os.ReadFile(filepath.Join(x.dir, "spool", "main.log"))
	return string(text)
}

func (x *exim) awaitLog(text string) {
	testnode.Wait(x.t, func() error {
		if !strings.Contains(x.log(), text) {
			return fmt.Errorf("the log lacks %q:\n%s", text, x.log())
		}
		return nil
	})
}

var arrival = regexp.MustCompile(`(?m) <= .* id=(\S+) T="\[\] : (\w+)" for (.*)$`)

// expect compares the queued mails, as "TEXT: RECIPIENTS". Those with one text must have one
// Message-ID.
func (x *exim) expect(want ...string) {
	x.t.Helper()
	var got []string
	texts, ids := map[string]bool{}, map[string]bool{}
	for _, m := range arrival.FindAllStringSubmatch(x.log(), -1) {
		got = append(got, m[2]+": "+strings.ReplaceAll(m[3], "@example.com", ""))
		ids[m[1]], texts[m[2]] = true, true
	}
	if !slices.Equal(got, want) || len(ids) != len(texts) {
		x.t.Errorf("got %q with %d IDs, want %q:\n%s", got, len(ids), want, x.log())
	}
}

func (x *exim) sender(cfg Config, recipients string, texts ...string) *sender {
	m := &alert.Mail{Server: x.address, TLS: alert.NoTLS, From: "clusd@example.com"}
	for name := range strings.FieldsSeq(recipients) {
		m.To = append(m.To, name+"@example.com")
	}
	cfg.Retries = []time.Duration{20 * time.Millisecond}
	s := newSender(cfg, alert.Receiver{Name: "ops", Settings: alert.Settings{Mail: m}})
	for i, text := range texts {
		s.enqueue(Event{ID: text, Text: text, Problem: applicationDown, Time: time.Now(), at: position{1, uint64(i)}})
	}
	return s
}

// drainUntil runs a sender until stop is called.
func drainUntil(t *testing.T, s *sender) (stop func()) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	wg.Go(func() { s.drain(ctx) })
	stop = func() {
		cancel()
		wg.Wait()
	}
	t.Cleanup(stop)
	return stop
}

func TestEximGreylists(t *testing.T) {
	t.Parallel()
	x := startExim(t)
	s := x.sender(impatientConfig(t), "a grey gone b", "one")
	s.drain(t.Context())
	x.expect("one: a b", "one: grey")
	if got := fmt.Sprint(s.conditions()); !strings.Contains(got, "<gone@example.com>: 550") || !strings.Contains(got, "5.1.1") {
		t.Errorf("the conditions are %s", got)
	}
	if got := strings.Count(x.log(), "greylisted"); got != 2 {
		t.Errorf("%d refusals:\n%s", got, x.log())
	}
}

func TestEximLimitsRate(t *testing.T) {
	t.Parallel()
	x := startExim(t)
	x.write("limit", "2.5")
	s := x.sender(impatientConfig(t), "a b c", "one", "two", "three", "four")
	drainUntil(t, s)
	testnode.Wait(t, func() error {
		if strings.Count(x.log(), "rate exceeded") < 8 {
			return errors.New(x.log())
		}
		return nil
	})
	x.write("limit", "1000")
	x.awaitLog(": four")
	x.expect("one: a b c", "two: a b c", "three: a b c", "four: a b c")
}

// A full mailbox delays no other recipient. A leader that has restarted sends each what it lacks.
func TestEximDefersOneRecipient(t *testing.T) {
	t.Parallel()
	x := startExim(t)
	x.write("full", "")
	cfg := impatientConfig(t)
	stop := drainUntil(t, x.sender(cfg, "a full", "one", "two"))
	testnode.Wait(t, func() error {
		if strings.Count(x.log(), "mailbox full") < 2 {
			return errors.New(x.log())
		}
		return nil
	})
	stop()
	check(t, os.Remove(filepath.Join(x.dir, "full")))
	x.sender(cfg, "a full").drain(t.Context())
	x.expect("one: a", "two: a", "one: full", "two: full")
}

// The confirmation may take longer than an attempt at a webhook.
func TestEximConfirmsLate(t *testing.T) {
	t.Parallel()
	x := startExim(t)
	cfg := impatientConfig(t)
	cfg.Timeout = time.Second
	s := x.sender(cfg, "a", "slow")
	check(t, s.test(t.Context(), &s.queue[0]))
	x.expect("slow: a")
}
