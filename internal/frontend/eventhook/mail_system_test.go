//go:build system || long

package eventhook

import (
	"context"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"clusd/internal/api/alert"
	"clusd/internal/api/application"
	"clusd/internal/testkit/need"
	"clusd/internal/text/printable"
)

// startSMTP runs testdata/smtpd.py. next returns its next line.
func startSMTP(t *testing.T) (roots *x509.CertPool, next func() map[string]string) {
	t.Helper()
	need.Files(t, "/usr/lib/python3/dist-packages/aiosmtpd")
	donor := httptest.NewTLSServer(nil) // it has a certificate for 127.0.0.1
	donor.Close()
	roots = x509.NewCertPool()
	roots.AddCert(donor.Certificate())
	key, err := x509.MarshalPKCS8PrivateKey(donor.TLS.Certificates[0].PrivateKey)
	check(t, err)
	path := filepath.Join(t.TempDir(), "server.pem")
	check(t, os.WriteFile(path, append(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key}),
		pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: donor.Certificate().Raw})...), 0o600))
	cmd := exec.CommandContext(t.Context(), "/usr/bin/python3", "testdata/smtpd.py", path)
	out, err := cmd.StdoutPipe()
	check(t, err)
	check(t, cmd.Start())
	t.Cleanup(func() { cmd.Wait() })
	lines := json.NewDecoder(out)
	return roots, func() (line map[string]string) {
		check(t, lines.Decode(&line))
		return line
	}
}

func TestMail(t *testing.T) {
	roots, next := startSMTP(t)
	servers := next()
	settings := func(mode string) *alert.Mail {
		m := &alert.Mail{Server: servers[mode], TLS: mode, From: "Cluster <c@example.com>", To: []string{"ops@example.com"}}
		if mode != alert.NoTLS {
			m.User, m.Password = "robot", "right-secret"
		}
		return m
	}
	for mode, text := range map[string]string{
		alert.NoTLS: "a\r\nBcc: other@example.com\r\n.\r\n", alert.StartTLS: "Größe 日本", alert.ImplicitTLS: "=?utf-8?q?all_is_well?=",
	} {
		check(t, sendMail(t.Context(), settings(mode), roots, patience, &delivery{Event: Event{
			Cluster: "C1", Severity: "error", Text: text, Reason: "it rains", Incidents: []application.Incident{{Text: "Web is wet"}},
		}}))
		got := next()
		title := strings.TrimPrefix(got["Subject"], " ") // Python keeps the space of a folded line
		if title != "[C1] error: "+printable.String(text) || got["Bcc"] != "" ||
			!strings.Contains(got["body"], "Reason: it rains") || !strings.Contains(got["body"], "Web is wet.") {
			t.Errorf("%s: %q", mode, got)
		}
	}
	fails := func(m *alert.Mail, trusted *x509.CertPool, want string, final bool) {
		err := sendMail(t.Context(), m, trusted, patience, &delivery{})
		if got := fmt.Sprint(err); !strings.Contains(got, want) || strings.Contains(got, "secret") || errors.Is(err, errRejected) != final {
			t.Fatalf("got %s, want %s", got, want)
		}
	}
	fails(settings(alert.StartTLS), x509.NewCertPool(), "unknown authority", false)
	fails(settings(alert.ImplicitTLS), x509.NewCertPool(), "unknown authority", false)
	m := settings(alert.StartTLS)
	m.Password = "wrong-secret"
	fails(m, roots, "SMTP status 535 5.7.139", true)
	m.Server = servers[alert.NoTLS]
	fails(m, roots, "does not support STARTTLS", false)
	m = settings(alert.NoTLS)
	m.To = []string{"gone@example.com", "second@example.com"}
	fails(m, roots, "gone@example.com", true)
	if got := next(); got["recipients"] != "second@example.com" {
		t.Errorf("after a refused recipient: %q", got)
	}
}

func TestNewCertificateAuthorityOfMail(t *testing.T) {
	_, next := startSMTP(t)
	servers := next()
	dir := t.TempDir()
	t.Setenv("SSL_CERT_DIR", dir)
	attempt := func(mode string) error {
		m := &alert.Mail{Server: servers[mode], TLS: mode, From: "c@example.com", To: []string{"ops@example.com"}, User: "robot", Password: "right-secret"}
		return (&Config{Timeout: patience}).attempt(t.Context(), alert.Settings{Mail: m}, &delivery{})
	}
	if err := attempt(alert.StartTLS); !strings.Contains(fmt.Sprint(err), "unknown authority") {
		t.Fatalf("before the installation: %v", err)
	}
	donor := httptest.NewTLSServer(nil)
	donor.Close()
	installAuthority(t, dir, donor)
	check(t, errors.Join(attempt(alert.StartTLS), attempt(alert.ImplicitTLS)))
}

func TestSilentMailServer(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	check(t, err)
	defer l.Close()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	ended := make(chan error, 1)
	go func() {
		m := &alert.Mail{Server: l.Addr().String(), TLS: alert.ImplicitTLS, From: "a@example.com", To: []string{"b@example.com"}}
		ended <- sendMail(ctx, m, nil, patience, &delivery{})
	}()
	conn, err := l.Accept()
	check(t, err)
	defer conn.Close()
	_, err = conn.Read(make([]byte, 1))
	check(t, err)
	cancel()
	if err = <-ended; !errors.Is(err, net.ErrClosed) {
		t.Errorf("the attempt has not ended with its context: %v", err)
	}
}
