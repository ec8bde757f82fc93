package peer

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"math/big"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Validity of certificates. It starts years in the past, so that a certificate issued while the
// clock was ahead stays valid after the clock is corrected. Every node holds the CA, and renews its
// own certificate well before it expires (Issue with the same key, then SetCredentials).
const (
	AuthorityLife = 30 * 365 * 24 * time.Hour
	NodeLife      = 5 * 365 * 24 * time.Hour
	validBefore   = 10 * 365 * 24 * time.Hour
)

// Fingerprint is the first half of the SHA-256 hash of a CA certificate.
type Fingerprint [16]byte

func fingerprint(c *x509.Certificate) Fingerprint {
	h := sha256.Sum256(c.Raw)
	return Fingerprint(h[:16])
}

// Authority is the certificate authority (CA) of one cluster. Its holder can admit nodes.
type Authority struct {
	cluster string
	cert    *x509.Certificate
	key     *ecdsa.PrivateKey
}

// NewKey generates a node's private key.
func NewKey() (*ecdsa.PrivateKey, error) { return ecdsa.GenerateKey(elliptic.P256(), rand.Reader) }

// NewAuthority creates a CA for a new cluster, or an additional one for an existing cluster. Nodes
// trust each of their roots.
func NewAuthority(cluster string, now time.Time) (*Authority, error) {
	if err := checkCluster(cluster); err != nil {
		return nil, err
	}
	key, err := NewKey()
	if err != nil {
		return nil, err
	}
	tmpl := &x509.Certificate{
		SerialNumber:          serial(),
		Subject:               pkix.Name{CommonName: "clusd " + cluster},
		NotBefore:             now.Add(-validBefore),
		NotAfter:              now.Add(AuthorityLife),
		KeyUsage:              x509.KeyUsageCertSign,
		BasicConstraintsValid: true,
		IsCA:                  true,
		MaxPathLenZero:        true,
		URIs:                  []*url.URL{{Scheme: "clusd", Host: cluster}},
	}
	der, err := x509.CreateCertificate(rand.Reader, tmpl, tmpl, key.Public(), key)
	if err != nil {
		return nil, fmt.Errorf("create certificate authority: %w", err)
	}
	cert, err := x509.ParseCertificate(der)
	return &Authority{cluster: cluster, cert: cert, key: key}, err
}

func serial() *big.Int {
	var b [16]byte
	_, _ = rand.Read(b[:]) // never fails
	b[0] = b[0]&0x7f | 0x40
	return new(big.Int).SetBytes(b[:])
}

// Issue creates the certificate of a node that holds the private key of pub.
func (a *Authority) Issue(pub crypto.PublicKey, id Identity, now time.Time) ([]byte, error) {
	if err := checkKey(pub); err != nil {
		return nil, err
	}
	if id.Cluster != a.cluster || id.Copy == 0 {
		return nil, fmt.Errorf("issue certificate of %s: not an identity in cluster %s", id, a.cluster)
	}
	tmpl := &x509.Certificate{
		SerialNumber:          serial(),
		Subject:               pkix.Name{CommonName: id.Name},
		NotBefore:             a.cert.NotBefore,
		NotAfter:              now.Add(NodeLife),
		KeyUsage:              x509.KeyUsageDigitalSignature,
		ExtKeyUsage:           []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
		BasicConstraintsValid: true,
		URIs:                  []*url.URL{id.uri()},
	}
	der, err := x509.CreateCertificate(rand.Reader, tmpl, a.cert, pub, a.key)
	if err != nil {
		return nil, fmt.Errorf("issue certificate of %s: %w", id, err)
	}
	return der, nil
}

// Credentials issues a certificate for key and returns the node's credentials. roots are further
// CAs to trust.
func (a *Authority) Credentials(key *ecdsa.PrivateKey, id Identity, now time.Time, roots ...*x509.Certificate) (*Credentials, error) {
	der, err := a.Issue(key.Public(), id, now)
	if err != nil {
		return nil, err
	}
	leaf, err := x509.ParseCertificate(der)
	if err != nil {
		return nil, err
	}
	return newCredentials(key, leaf, append([]*x509.Certificate{a.cert}, roots...))
}

// Certificate returns the authority's own certificate.
func (a *Authority) Certificate() *x509.Certificate { return a.cert }

// PEM returns key and certificate, for a joining node and for ParseAuthority.
func (a *Authority) PEM() ([]byte, error) { return encodePEM(a.key, a.cert) }

// ParseAuthority reads what PEM returned.
func ParseAuthority(data []byte) (*Authority, error) {
	key, certs, err := decodePEM(data)
	switch {
	case err != nil:
		return nil, err
	case len(certs) != 1:
		return nil, fmt.Errorf("%d certificates, not one", len(certs))
	case !certs[0].IsCA || len(certs[0].URIs) != 1 || certs[0].URIs[0].Scheme != "clusd":
		return nil, errors.New("not the certificate of a cluster's authority")
	case !key.PublicKey.Equal(certs[0].PublicKey):
		return nil, errors.New("key and certificate do not belong together")
	}
	return &Authority{cluster: certs[0].URIs[0].Host, cert: certs[0], key: key}, nil
}

// Credentials hold a node's key and certificate, and the CAs that it trusts. They are immutable.
type Credentials struct {
	Identity
	NotAfter time.Time           // expiry of the certificate
	Roots    []*x509.Certificate // trusted CAs
	cert     tls.Certificate     // leaf and its issuer
	pool     *x509.CertPool
}

func newCredentials(key *ecdsa.PrivateKey, leaf *x509.Certificate, roots []*x509.Certificate) (*Credentials, error) {
	id, err := identityOf(leaf)
	if err != nil {
		return nil, err
	}
	if !key.PublicKey.Equal(leaf.PublicKey) {
		return nil, errors.New("key and certificate do not belong together")
	}
	i := slices.IndexFunc(roots, func(r *x509.Certificate) bool { return r.IsCA && leaf.CheckSignatureFrom(r) == nil })
	if i < 0 {
		return nil, errors.New("none of the trusted authorities has issued the certificate")
	}
	c := &Credentials{
		Identity: id, NotAfter: leaf.NotAfter, Roots: roots, pool: x509.NewCertPool(),
		cert: tls.Certificate{Certificate: [][]byte{leaf.Raw, roots[i].Raw}, PrivateKey: key, Leaf: leaf},
	}
	for _, r := range roots {
		c.pool.AddCert(r)
	}
	return c, nil
}

// Renew issues a new certificate for the same key and identity. The roots stay.
func (c *Credentials) Renew(a *Authority, now time.Time) (*Credentials, error) {
	key, ok := c.cert.PrivateKey.(*ecdsa.PrivateKey)
	if !ok {
		return nil, errors.New("renew credentials: not an ECDSA key")
	}
	return a.Credentials(key, c.Identity, now, slices.DeleteFunc(slices.Clone(c.Roots), a.cert.Equal)...)
}

// PEM returns key, certificate and roots for ParseCredentials. Store them in one file, so that a
// crash cannot mix two generations.
func (c *Credentials) PEM() ([]byte, error) {
	key, ok := c.cert.PrivateKey.(*ecdsa.PrivateKey)
	if !ok {
		return nil, errors.New("save credentials: not an ECDSA key")
	}
	return encodePEM(key, append([]*x509.Certificate{c.cert.Leaf}, c.Roots...)...)
}

// ParseCredentials reads what PEM returned.
func ParseCredentials(data []byte) (*Credentials, error) {
	key, certs, err := decodePEM(data)
	if err != nil {
		return nil, err
	}
	if len(certs) < 2 {
		return nil, fmt.Errorf("%d certificates; at least the node's and its authority's are needed", len(certs))
	}
	return newCredentials(key, certs[0], certs[1:])
}

// KeyFile returns the key in path, and creates it if necessary. A joining node keeps its key there
// until it succeeds, so that the cluster recognizes a repeated request.
func KeyFile(path string) (*ecdsa.PrivateKey, error) {
	data, err := ReadSecret(path)
	if errors.Is(err, fs.ErrNotExist) {
		key, e := NewKey()
		if e != nil {
			return nil, e
		}
		if data, e = encodePEM(key); e != nil {
			return nil, e
		}
		return key, WriteSecret(path, data)
	}
	if err != nil {
		return nil, err
	}
	key, _, err := decodePEM(data)
	if err != nil {
		return nil, fmt.Errorf("load key %s: %w", path, err)
	}
	return key, nil
}

func encodePEM(key *ecdsa.PrivateKey, certs ...*x509.Certificate) ([]byte, error) {
	der, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return nil, err
	}
	out := pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der})
	for _, c := range certs {
		out = append(out, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c.Raw})...)
	}
	return out, nil
}

func decodePEM(data []byte) (*ecdsa.PrivateKey, []*x509.Certificate, error) {
	var key *ecdsa.PrivateKey
	var certs []*x509.Certificate
	for {
		var b *pem.Block
		if b, data = pem.Decode(data); b == nil {
			break
		}
		switch b.Type {
		case "PRIVATE KEY":
			k, err := x509.ParsePKCS8PrivateKey(b.Bytes)
			if err != nil {
				return nil, nil, fmt.Errorf("key is damaged: %w", err)
			}
			var ok bool
			if key, ok = k.(*ecdsa.PrivateKey); !ok {
				return nil, nil, errors.New("key is not of type ECDSA")
			}
		case "CERTIFICATE":
			c, err := x509.ParseCertificate(b.Bytes)
			if err != nil {
				return nil, nil, fmt.Errorf("certificate is damaged: %w", err)
			}
			certs = append(certs, c)
		default:
			return nil, nil, fmt.Errorf("unexpected part %q", b.Type)
		}
	}
	if key == nil || strings.TrimSpace(string(data)) != "" {
		return nil, nil, errors.New("file is damaged: no private key, or remains after the last part")
	}
	return key, certs, nil
}

func checkKey(pub crypto.PublicKey) error {
	if k, ok := pub.(*ecdsa.PublicKey); !ok || k.Curve != elliptic.P256() {
		return errors.New("public key is not of type ECDSA P-256")
	}
	return nil
}

func checkCluster(id string) error {
	ok := id != "" && len(id) <= 64
	for _, r := range id {
		ok = ok && (r == '-' || '0' <= r && r <= '9' || 'a' <= r && r <= 'z')
	}
	if !ok {
		return fmt.Errorf("cluster id %.80q is not a UUID in lower case", id)
	}
	return nil
}

func (id Identity) String() string {
	return fmt.Sprintf("node %d (%s, copy %d)", id.Node, id.Name, id.Copy)
}

func (id Identity) uri() *url.URL {
	return &url.URL{Scheme: "clusd", Host: id.Cluster, Path: fmt.Sprintf("/node/%d/copy/%d", id.Node, id.Copy)}
}

// identityOf parses the identity in a certificate without verifying the issuer. Each identity has
// exactly one valid spelling.
func identityOf(c *x509.Certificate) (Identity, error) {
	bad := fmt.Errorf("certificate of %.80q names no node of a cluster", c.Subject.CommonName)
	if len(c.URIs) != 1 {
		return Identity{}, bad
	}
	u := c.URIs[0]
	f := strings.Split(u.Path, "/")
	if len(f) != 5 {
		return Identity{}, bad
	}
	node, err1 := strconv.ParseUint(f[2], 10, 32)
	copyID, err2 := strconv.ParseUint(f[4], 10, 64)
	id := Identity{Cluster: u.Host, Node: uint32(node), Copy: ID(copyID), Name: c.Subject.CommonName}
	if err1 != nil || err2 != nil || copyID == 0 || checkCluster(u.Host) != nil || id.uri().String() != u.String() {
		return Identity{}, bad
	}
	return id, nil
}
