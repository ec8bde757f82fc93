//go:build long

package bench

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"net"
	"os"
	"path/filepath"
	"testing"
	"time"
)

const certificateFile, keyFile = "certificate.pem", "key.pem"

// writeCertificate writes one self-signed certificate for all members of etcd, and returns the
// settings of a client that trusts it.
func writeCertificate(tb testing.TB, dir string) *tls.Config {
	tb.Helper()
	check := func(err error) {
		if err != nil {
			tb.Fatal(err)
		}
	}
	template := &x509.Certificate{
		NotAfter: time.Now().Add(24 * time.Hour), IsCA: true, BasicConstraintsValid: true,
		IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}, // a member checks the source address of its peers
	}
	template.Subject.CommonName = "etcd"
	for member := range 3 {
		template.IPAddresses = append(template.IPAddresses, net.ParseIP(etcdAddress(member)))
	}
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	check(err)
	certificate, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	check(err)
	private, err := x509.MarshalPKCS8PrivateKey(key)
	check(err)
	text := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate})
	check(os.WriteFile(filepath.Join(dir, certificateFile), text, 0o600))
	check(os.WriteFile(filepath.Join(dir, keyFile), pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private}), 0o600))
	trusted := x509.NewCertPool()
	trusted.AppendCertsFromPEM(text)
	return &tls.Config{RootCAs: trusted, MinVersion: tls.VersionTLS12}
}
