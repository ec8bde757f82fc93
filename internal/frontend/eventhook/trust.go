package eventhook

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"os"
	"path/filepath"
)

// certificateDirs has the bundles and single certificates of Debian, SUSE and Red Hat.
const certificateDirs = "/etc/ssl/certs:/etc/pki/tls/certs"

// withTrust makes a connection with the certificate authorities that the process has read once,
// which it passes as nil. If those do not know the server, it reads them again and repeats the
// call.
func withTrust(connect func(roots *x509.CertPool) error) error {
	err := connect(nil)
	if _, untrusted := errors.AsType[*tls.CertificateVerificationError](err); !untrusted {
		return err
	}
	return connect(readRoots())
}

// readRoots reads the system's certificate authorities. It obeys the same variables as crypto/x509.
func readRoots() *x509.CertPool {
	paths := []string{os.Getenv("SSL_CERT_FILE")}
	for _, dir := range filepath.SplitList(cmp.Or(os.Getenv("SSL_CERT_DIR"), certificateDirs)) {
		entries, _ := os.ReadDir(dir) // a system has only some of them
		for _, entry := range entries {
			paths = append(paths, filepath.Join(dir, entry.Name()))
		}
	}
	roots := x509.NewCertPool()
	for _, path := range paths {
		if data, err := os.ReadFile(path); err == nil {
			roots.AppendCertsFromPEM(data)
		}
	}
	return roots
}
