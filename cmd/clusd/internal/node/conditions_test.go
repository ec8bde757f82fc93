package node

import (
	"net/netip"
	"path/filepath"
	"testing"
	"time"

	"clusd/internal/host/tlscert"
)

func TestCheckCertificate(t *testing.T) {
	cert, key := filepath.Join(t.TempDir(), "crt"), filepath.Join(t.TempDir(), "key")
	if checkCertificate(cert, key, time.Now()) == nil {
		t.Error("missing files pass")
	}
	s := tlscert.Source{CertFile: cert, KeyFile: key, Names: func() []string { return []string{"NODE1"} }, OnError: func(err error) { t.Error(err) }}
	s.Get()
	for _, years := range []int{-5, 0, 5} {
		if err := checkCertificate(cert, key, time.Now().AddDate(years, 0, 0)); (err == nil) != (years == 0) {
			t.Errorf("in %d years: %v", years, err)
		}
	}
}

func TestCheckAddressKept(t *testing.T) {
	for text, kept := range map[string]bool{"127.0.0.1": true, "127.0.0.9": true, "203.0.113.77": false} {
		if err := checkAddressKept(netip.MustParseAddr(text)); (err == nil) != kept {
			t.Errorf("%s: %v", text, err)
		}
	}
}
