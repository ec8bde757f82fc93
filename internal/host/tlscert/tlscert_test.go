package tlscert

import (
	"bytes"
	"crypto/x509"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

func selfSigned(t *testing.T, now *time.Time, names *[]string) *Source {
	t.Helper()
	dir := t.TempDir()
	return &Source{
		CertFile: filepath.Join(dir, "tls.crt"), KeyFile: filepath.Join(dir, "tls.key"),
		Names: func() []string { return *names }, now: func() time.Time { return *now }, OnError: func(err error) { t.Error(err) },
	}
}

func TestSelfSignedFollowsNamesAndTime(t *testing.T) {
	now, names := time.Now(), []string{"NODE1", "127.0.0.1"}
	s := selfSigned(t, &now, &names)
	first := s.Get().Leaf
	if now = now.Add(time.Hour); !s.Get().Leaf.Equal(first) {
		t.Error("the certificate was replaced without a reason")
	}
	if info, err := os.Stat(s.KeyFile); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("key file: %v, %v", info, err)
	}
	names = append(names, "CLUS1")
	for _, wait := range []time.Duration{checkInterval, lifetime} {
		now = now.Add(wait)
		leaf, roots := s.Get().Leaf, x509.NewCertPool()
		roots.AddCert(leaf)
		for _, name := range names {
			if _, err := leaf.Verify(x509.VerifyOptions{DNSName: name, Roots: roots, CurrentTime: now}); err != nil {
				t.Error(err)
			}
		}
		if leaf.IsCA || !bytes.Equal(leaf.RawSubjectPublicKeyInfo, first.RawSubjectPublicKeyInfo) {
			t.Error("the new certificate is an authority, or has another key")
		}
	}
}

func TestOwnCertificateIsReloaded(t *testing.T) {
	now := time.Now()
	var problems []error
	path := filepath.Join(t.TempDir(), "both.pem")
	s := &Source{CertFile: path, KeyFile: path, now: func() time.Time { return now }, OnError: func(err error) { problems = append(problems, err) }}
	if s.Get() != nil || len(problems) != 1 {
		t.Fatalf("without a file: %v", problems)
	}
	for _, step := range []struct{ name, want string }{{"one", "one"}, {"", "one"}, {"", "one"}, {"two", "two"}} {
		text := "damaged"
		if step.name != "" { // as Notepad saves it
			made := selfSigned(t, &now, &[]string{step.name})
			made.Get()
			cert, _ := os.ReadFile(made.CertFile)
			key, _ := os.ReadFile(made.KeyFile)
			text = "\ufeff" + strings.ReplaceAll(string(cert)+string(key), "\n", "\r\n")
		}
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if now = now.Add(checkInterval); s.Get().Leaf.Subject.CommonName != step.want {
			t.Errorf("after %q: %s", step.name, s.Get().Leaf.Subject)
		}
	}
	if len(problems) != 2 {
		t.Errorf("each problem must be reported once: %v", problems)
	}
}
