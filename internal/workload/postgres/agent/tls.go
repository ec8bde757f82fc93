package agent

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"math/big"
	"net/netip"
	"slices"
	"strings"
	"time"

	"clusd/internal/api/postgres"
	"clusd/internal/workload/postgres/pgconf"
	"clusd/internal/workload/postgres/pgdata"
)

// This file gives the server a certificate. Every node derives the same authority from a secret of
// the database, so nodes exchange nothing, and no key is stored outside the run directory.

const (
	certificateFile = "server.pem" // with its key
	certificateLife = 90 * 24 * time.Hour
	renewalAge      = 30 * 24 * time.Hour
	clockMargin     = 24 * time.Hour // a new certificate is valid from this long ago

	// debianPlaceholder is the certificate that Debian gives every new server.
	debianPlaceholder = "/etc/ssl/certs/ssl-cert-snakeoil.pem"

	tlsIsRequired = "the property " + postgres.PropTLS + " requires TLS"
)

// tlsConfig is the part of the configuration that concerns TLS.
type tlsConfig struct {
	mode, secret string
	names        []string
}

func (t tlsConfig) required() bool { return t.mode == postgres.TLSRequired }

// switchesOn reports whether clusd sets ssl to on.
func (t tlsConfig) switchesOn(c pgconf.Choices) bool {
	return t.secret != "" && (t.required() || c.Enables("ssl") || c[pgconf.FromParameters+"ssl"]+c[pgconf.FromAlter+"ssl"] == "")
}

// issues reports whether the server gets a certificate of clusd. An administrator's has precedence.
func (t tlsConfig) issues(d pgdata.Directory, c pgconf.Choices) bool {
	switch {
	case !t.switchesOn(c):
		return false
	case c.Value("ssl_cert_file") == debianPlaceholder && c[pgconf.FromParameters+"ssl_cert_file"]+c[pgconf.FromAlter+"ssl_cert_file"] == "":
		return true
	}
	return c.Value("ssl_cert_file")+c.Value("ssl_key_file") == "" && (!c.Enables("ssl") || !d.Has("server.crt"))
}

// settings returns the settings of TLS. path is where the certificate of clusd would be.
func (t tlsConfig) settings(d pgdata.Directory, c pgconf.Choices, path string) (settings []postgres.Setting) {
	if t.switchesOn(c) {
		settings = append(settings, postgres.Setting{Name: "ssl", Value: "on"})
	}
	if t.issues(d, c) {
		settings = append(settings, postgres.Setting{Name: "ssl_cert_file", Value: path}, postgres.Setting{Name: "ssl_key_file", Value: path})
	}
	return settings
}

// sslMode is for the connections between nodes. They do not pay for the TLS that clusd only offers.
// Any goroutine may call it.
func (s *supervisor) sslMode() string {
	switch t := s.latest.Load().tls; {
	case t.secret != "" && t.required():
		return "require"
	case t.secret != "" && !s.ownCertificate.Load():
		return "disable"
	}
	return "prefer"
}

// certificate is a certificate of a server.
type certificate struct {
	secret             string
	names              []string
	issued             time.Time
	withKey, authority string // in PEM
}

// suits goes by the wall clock, as clients do.
func (c certificate) suits(secret string, names []string, now time.Time) bool {
	age := now.Round(0).Sub(c.issued)
	return c.secret == secret && slices.Equal(c.names, names) && age > -clockMargin/2 && age < renewalAge
}

// renewCertificate brings s.certificate up to date.
func (s *supervisor) renewCertificate(c pgconf.Choices) (err error) {
	t, own, lack := s.config.tls, s.peer(s.config.node), ""
	if t.mode != "" && t.secret == "" && !c.Enables("ssl") {
		lack = "the server has no certificate, because the secret " + postgres.PropTLSSecret + " is missing"
	}
	s.findings.Set(postgres.TLSFailing, lack, "set it to a long random text with clusctl clone secret set "+s.config.clone+" "+postgres.PropTLSSecret)
	issues := t.issues(s.dir, c)
	s.ownCertificate.Store(!issues)
	names := slices.Concat(s.view.Names, t.names, own.Addresses, []string{own.Node, "localhost", "127.0.0.1", "::1"})
	if !issues {
		s.certificate = certificate{}
	} else if !s.certificate.suits(t.secret, names, time.Now()) {
		s.certificate, err = issueCertificate(t.secret, names, time.Now())
	}
	s.authority = s.certificate.authority
	return err
}

// deriveAuthority returns the same certificate and key for the same secret. Clients have copies of
// the certificate, so its key and its name must never change.
func deriveAuthority(secret string) (*x509.Certificate, *ecdsa.PrivateKey, error) {
	const keySize, idSize = 32, 8
	derived, err := hkdf.Key(sha256.New, []byte(secret), nil, "clusd PostgreSQL authority", keySize+idSize)
	if err != nil {
		return nil, nil, err
	}
	derived[0] &= 0x7f // below the order of the curve
	key, err := ecdsa.ParseRawPrivateKey(elliptic.P256(), derived[:keySize])
	if err != nil {
		return nil, nil, err
	}
	id := derived[keySize:]
	t := &x509.Certificate{
		SerialNumber: big.NewInt(1), SubjectKeyId: id, Subject: pkix.Name{CommonName: fmt.Sprintf("clusd PostgreSQL %x", id)},
		NotBefore: time.Date(2020, 1, 1, 0, 0, 0, 0, time.UTC), NotAfter: time.Date(2120, 1, 1, 0, 0, 0, 0, time.UTC),
		IsCA: true, BasicConstraintsValid: true, MaxPathLenZero: true, KeyUsage: x509.KeyUsageCertSign,
	}
	der, err := x509.CreateCertificate(nil, t, t, key.Public(), key) // without randomness, it signs by RFC 6979
	if err != nil {
		return nil, nil, err
	}
	authority, err := x509.ParseCertificate(der)
	return authority, key, err
}

// issueCertificate makes a new key, and certifies it for some host names and addresses.
func issueCertificate(secret string, names []string, now time.Time) (certificate, error) {
	authority, signer, err := deriveAuthority(secret)
	if err != nil {
		return certificate{}, fmt.Errorf("derive the certificate authority: %w", err)
	}
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return certificate{}, err
	}
	t := &x509.Certificate{
		Subject: pkix.Name{CommonName: "PostgreSQL server"}, NotBefore: now.Add(-clockMargin), NotAfter: now.Add(certificateLife),
		BasicConstraintsValid: true, KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
	}
	for _, text := range names {
		name, invalid := postgres.ParseTLSName(text)
		if address, other := netip.ParseAddr(name); other == nil {
			t.IPAddresses = append(t.IPAddresses, address.AsSlice())
		}
		if invalid == nil && !strings.Contains(name, ":") { // libpq before 15 looks for addresses here too
			t.DNSNames = append(t.DNSNames, name)
		}
	}
	der, err := x509.CreateCertificate(rand.Reader, t, authority, key.Public(), signer)
	if err != nil {
		return certificate{}, fmt.Errorf("create the server's certificate: %w", err)
	}
	private, err := x509.MarshalPKCS8PrivateKey(key)
	encode := func(kind string, data []byte) string {
		return string(pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: data}))
	}
	return certificate{
		secret: secret, names: names, issued: now,
		withKey: encode("CERTIFICATE", der) + encode("PRIVATE KEY", private), authority: encode("CERTIFICATE", authority.Raw),
	}, err
}
