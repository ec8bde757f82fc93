package peer

import (
	"crypto"
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
	"time"
)

// signedPrefix keeps a signature from being valid in TLS or in a certificate request.
const signedPrefix = "clusd signed message 1\x00"

// Signed is a message from a node, for a receiver that has no Transport. It is not encrypted, and the
// receiver must detect a replay.
type Signed struct {
	Message     []byte `json:"message"`
	Certificate []byte `json:"certificate"`
	Signature   []byte `json:"signature"`
}

// Sign signs a message with the key of the node.
func (c *Credentials) Sign(message []byte) (*Signed, error) {
	digest := sha256.Sum256(append([]byte(signedPrefix), message...))
	signature, err := c.cert.PrivateKey.(crypto.Signer).Sign(rand.Reader, digest[:], crypto.SHA256)
	return &Signed{message, c.cert.Leaf.Raw, signature}, err
}

// Signer returns the replica of this cluster that has signed a message. The caller must check that
// it still is a member.
func (c *Credentials) Signer(s *Signed, now time.Time) (Identity, error) {
	leaf, err := x509.ParseCertificate(s.Certificate)
	if err != nil {
		return Identity{}, err
	}
	id, err := c.verify([]*x509.Certificate{leaf}, x509.ExtKeyUsageClientAuth, now)
	if err != nil {
		return Identity{}, err
	}
	if err = leaf.CheckSignature(x509.ECDSAWithSHA256, append([]byte(signedPrefix), s.Message...), s.Signature); err != nil {
		return Identity{}, err
	}
	return id, nil
}
