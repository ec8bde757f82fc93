// Package tlscert provides the certificate of a node's HTTP listeners: the administrator's own, or
// a self-signed one that the node makes and renews.
package tlscert

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"net/netip"
	"slices"
	"sync"
	"time"

	"clusd/internal/host/atomicfile"
	"clusd/internal/text/usertext"
)

const (
	checkInterval = time.Second // between two reads of the files
	lifetime      = 825 * 24 * time.Hour
	renewBefore   = 30 * 24 * time.Hour
	clockMargin   = 24 * time.Hour // a new certificate is valid from this long ago
)

// Source provides a certificate from two PEM files, and follows changes to them. While the files
// are invalid, the last valid certificate stays in use. Set the fields before use. A Source is safe
// for concurrent use.
type Source struct {
	CertFile string // the certificate, followed by its intermediates
	KeyFile  string // may be CertFile
	// Names, if set, makes the Source write the files itself. It returns the host names and IP
	// addresses for which the certificate must be valid. The first is the subject.
	Names func() []string
	// OnError is called with the reason why the files cannot be used, whenever that changes.
	OnError func(error)

	now func() time.Time // nil: time.Now

	mu      sync.Mutex // guards the following
	cert    *tls.Certificate
	checked time.Time
	problem string // the last error
}

// Get returns the current certificate, or nil if there has never been a valid one.
func (s *Source) Get() *tls.Certificate {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	if s.now != nil {
		now = s.now()
	}
	if now.Sub(s.checked).Abs() < checkInterval {
		return s.cert
	}
	s.checked = now
	cert, err := Load(s.CertFile, s.KeyFile)
	if s.Names != nil {
		if names := s.Names(); err != nil || !suits(cert.Leaf, names, now) {
			cert, err = s.create(cert, names, now)
		}
	}
	if cert != nil {
		s.cert = cert
	}
	if err == nil {
		s.problem = ""
	} else if err.Error() != s.problem {
		s.problem = err.Error()
		s.OnError(err)
	}
	return s.cert
}

// Load reads a certificate and its key.
func Load(certFile, keyFile string) (*tls.Certificate, error) {
	var texts [2][]byte
	for i, path := range []string{certFile, keyFile} {
		data, err := usertext.Load(nil, path, usertext.MaxSettings)
		if err != nil {
			return nil, err
		}
		text, err := usertext.Decode(data)
		if err != nil {
			return nil, fmt.Errorf("%s is not in the PEM format; convert DER and PFX files with openssl: %w", path, err)
		}
		texts[i] = []byte(text)
	}
	cert, err := tls.X509KeyPair(texts[0], texts[1])
	if err != nil {
		return nil, fmt.Errorf("load the certificate %s with the unencrypted key %s: %w", certFile, keyFile, err)
	}
	if cert.Leaf == nil { // GODEBUG can switch it off
		cert.Leaf, err = x509.ParseCertificate(cert.Certificate[0])
	}
	return &cert, err
}

// suits reports whether a certificate is valid for all names, and not about to expire.
func suits(leaf *x509.Certificate, names []string, now time.Time) bool {
	return now.After(leaf.NotBefore) && now.Add(renewBefore).Before(leaf.NotAfter) &&
		!slices.ContainsFunc(names, func(name string) bool { return leaf.VerifyHostname(name) != nil })
}

// create makes and stores a self-signed certificate. It keeps the key of old, which may be nil, so
// that clients can pin the key. If it fails, it returns old with the error.
func (s *Source) create(old *tls.Certificate, names []string, now time.Time) (*tls.Certificate, error) {
	var key *ecdsa.PrivateKey
	var err error
	if old != nil {
		key, _ = old.PrivateKey.(*ecdsa.PrivateKey)
	}
	if key == nil {
		key, err = s.createKey()
	}
	var der []byte
	if err == nil {
		t := template(names, now)
		der, err = x509.CreateCertificate(rand.Reader, t, t, key.Public(), key)
	}
	if err == nil {
		err = writePEM(s.CertFile, "CERTIFICATE", der)
	}
	if err != nil {
		return old, fmt.Errorf("create a self-signed certificate: %w", err)
	}
	return Load(s.CertFile, s.KeyFile)
}

func (s *Source) createKey() (*ecdsa.PrivateKey, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	der, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return nil, err
	}
	return key, writePEM(s.KeyFile, "PRIVATE KEY", der)
}

// template describes a certificate that is no authority, so that trusting it trusts only this node.
func template(names []string, now time.Time) *x509.Certificate {
	t := &x509.Certificate{
		Subject:   pkix.Name{CommonName: names[0]},
		NotBefore: now.Add(-clockMargin), NotAfter: now.Add(lifetime - clockMargin),
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
		BasicConstraintsValid: true,
	}
	for _, name := range names {
		if addr, err := netip.ParseAddr(name); err == nil {
			t.IPAddresses = append(t.IPAddresses, addr.AsSlice())
		} else if !slices.Contains(t.DNSNames, name) {
			t.DNSNames = append(t.DNSNames, name)
		}
	}
	return t
}

// writePEM replaces a file with one that only its owner can read.
func writePEM(path, kind string, der []byte) error {
	text := pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der})
	return atomicfile.Options{Mode: 0o600, Concurrent: true}.Write(path, text)
}
