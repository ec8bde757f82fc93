package peer

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/hkdf"
	"crypto/sha256"
	"crypto/x509"
	"errors"
	"fmt"
	"math/big"
	"slices"
)

// DeriveAuthority returns the CA that belongs to a secret. It has the name and the dates of former,
// which is any CA of the cluster. So every holder of the secret gets the same certificate, whatever
// its clock says.
func DeriveAuthority(former *x509.Certificate, secret []byte) (*Authority, error) {
	if len(former.URIs) != 1 {
		return nil, errors.New("derive certificate authority: the former one names no cluster")
	}
	// Reducing 128 surplus bits leaves no measurable bias (FIPS 186-5, A.2.1).
	seed, err := hkdf.Key(sha256.New, secret, nil, "clusd certificate authority", 48)
	if err != nil {
		return nil, err
	}
	one, scalar := big.NewInt(1), new(big.Int).SetBytes(seed)
	scalar.Mod(scalar, new(big.Int).Sub(elliptic.P256().Params().N, one)).Add(scalar, one)
	key, err := ecdsa.ParseRawPrivateKey(elliptic.P256(), scalar.FillBytes(make([]byte, 32)))
	if err != nil {
		return nil, err
	}
	public, err := key.PublicKey.Bytes()
	if err != nil {
		return nil, err
	}
	id := sha256.Sum256(public)
	tmpl := *former
	tmpl.PublicKey, tmpl.SubjectKeyId, tmpl.SerialNumber = key.Public(), id[:20], new(big.Int).SetBytes(id[:16])
	der, err := x509.CreateCertificate(nil, &tmpl, &tmpl, key.Public(), key) // nil selects the signature of RFC 6979
	if err != nil {
		return nil, fmt.Errorf("derive certificate authority: %w", err)
	}
	cert, err := x509.ParseCertificate(der)
	return &Authority{cluster: former.URIs[0].Host, cert: cert, key: key}, err
}

// IssuedBy reports whether a has signed the node's certificate.
func (c *Credentials) IssuedBy(a *Authority) bool {
	return c.cert.Leaf.CheckSignatureFrom(a.cert) == nil
}

// Trust returns credentials that also trust the given CAs. It returns c if that does so already.
func (c *Credentials) Trust(more ...*x509.Certificate) (*Credentials, error) {
	roots := slices.Clone(c.Roots)
	for _, root := range more {
		if !slices.ContainsFunc(roots, root.Equal) {
			roots = append(roots, root)
		}
	}
	return c.withRoots(roots)
}

// TrustOnly returns credentials that trust only their issuer a. It returns c if that does so already.
func (c *Credentials) TrustOnly(a *Authority) (*Credentials, error) {
	return c.withRoots([]*x509.Certificate{a.cert})
}

func (c *Credentials) withRoots(roots []*x509.Certificate) (*Credentials, error) {
	if slices.EqualFunc(roots, c.Roots, (*x509.Certificate).Equal) {
		return c, nil
	}
	key, ok := c.cert.PrivateKey.(*ecdsa.PrivateKey)
	if !ok {
		return nil, errors.New("change trusted authorities: not an ECDSA key")
	}
	return newCredentials(key, c.cert.Leaf, roots)
}

// Reissue returns credentials with a new key and a certificate from a. The expiry and the trusted
// CAs stay. It returns c if a has issued that.
func (c *Credentials) Reissue(a *Authority) (*Credentials, error) {
	if c.IssuedBy(a) {
		return c, nil
	}
	key, err := NewKey()
	if err != nil {
		return nil, err
	}
	return a.Credentials(key, c.Identity, c.NotAfter.Add(-NodeLife), slices.DeleteFunc(slices.Clone(c.Roots), a.cert.Equal)...)
}
