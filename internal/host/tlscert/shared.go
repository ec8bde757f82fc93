package tlscert

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"slices"
	"time"
)

// maxSharedNames limits the names of a shared certificate. Beyond it, earlier names are dropped.
const maxSharedNames = 512

// ParseShared parses the result of Extend.
func ParseShared(data []byte) (*tls.Certificate, error) {
	cert, err := tls.X509KeyPair(data, data)
	if err == nil && cert.Leaf == nil { // GODEBUG can switch it off
		cert.Leaf, err = x509.ParseCertificate(cert.Certificate[0])
	}
	if err != nil {
		return nil, fmt.Errorf("parse the shared certificate: %w", err)
	}
	return &cert, nil
}

// Covers reports whether a shared certificate is valid now for all names, and not about to expire.
func Covers(cert *tls.Certificate, names []string, now time.Time) bool {
	return suits(cert.Leaf, names, now)
}

// Issued returns when a shared certificate was made. With that time, Extend keeps its dates.
func Issued(cert *tls.Certificate) time.Time { return cert.Leaf.NotBefore.Add(clockMargin) }

// Extend returns a self-signed certificate that several nodes share, with its key, in PEM. It is
// valid for names, of which the first is the subject. It keeps the key and the names of old, which
// may be empty. If old covers the names, Extend returns it.
func Extend(old []byte, names []string, now time.Time) ([]byte, error) {
	var key *ecdsa.PrivateKey
	if cert, err := ParseShared(old); err == nil {
		if Covers(cert, names, now) {
			return old, nil
		}
		key, _ = cert.PrivateKey.(*ecdsa.PrivateKey)
		names = withNamesOf(cert.Leaf, names)
	}
	var err error
	if key == nil {
		if key, err = ecdsa.GenerateKey(elliptic.P256(), rand.Reader); err != nil {
			return nil, err
		}
	}
	t := template(names, now)
	der, err := x509.CreateCertificate(rand.Reader, t, t, key.Public(), key)
	if err != nil {
		return nil, fmt.Errorf("create the shared certificate: %w", err)
	}
	keyDER, err := x509.MarshalPKCS8PrivateKey(key)
	return bytes.Join([][]byte{
		pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: keyDER}),
	}, nil), err
}

// withNamesOf returns names, followed by the other names of a certificate.
func withNamesOf(leaf *x509.Certificate, names []string) []string {
	earlier := slices.Clone(leaf.DNSNames)
	for _, ip := range leaf.IPAddresses {
		earlier = append(earlier, ip.String())
	}
	if len(earlier) > maxSharedNames {
		return names
	}
	return slices.Concat(names, slices.DeleteFunc(earlier, func(name string) bool { return slices.Contains(names, name) }))
}

// WriteCertificate replaces a file with the public part of cert, for clients to import.
func WriteCertificate(path string, cert *tls.Certificate) error {
	return writePEM(path, "CERTIFICATE", cert.Certificate[0])
}
