package peer

import (
	"crypto/rand"
	"crypto/sha256"
	"crypto/subtle"
	"crypto/x509"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"strings"
	"time"
)

const (
	tokenPrefix = "clusd1."
	tokenFixed  = 8 + 16 + 16 + 4 // id, secret, fingerprint, expiry
	maxToken    = 1024            // characters
	recordSize  = 1 + 8 + 32 + 16 + 4 + 32
)

var errToken = errors.New("not a join token, or not all of it")

// Token lets one node join once, until it expires. It also lets that node authenticate the cluster.
type Token struct {
	ID      [8]byte
	Secret  [16]byte
	CA      Fingerprint // identifies the cluster's CA
	Expires time.Time   // whole seconds, before 2106; informative only, the record decides
	Cluster string      // name, may be empty
	Addr    string      // host:port to join at, may be empty
}

// KeyHash identifies a joining node by its public key.
type KeyHash [32]byte

// NewToken creates a token for the cluster of c.
func (c *Credentials) NewToken(life time.Duration, cluster, addr string, now time.Time) (Token, error) {
	t := Token{Expires: now.Add(life).Truncate(time.Second), Cluster: cluster, Addr: addr}
	if len(cluster) > 255 || len(addr) > 255 {
		return Token{}, errors.New("create token: name or address too long")
	}
	issuer, err := x509.ParseCertificate(c.cert.Certificate[1])
	if err != nil {
		return Token{}, fmt.Errorf("create token: %w", err)
	}
	t.CA = fingerprint(issuer)
	_, _ = rand.Read(t.ID[:]) // never fails
	_, _ = rand.Read(t.Secret[:])
	return t, nil
}

// Text is what an administrator replicas to the joining node. It holds the secret.
func (t Token) Text() string { return tokenPrefix + base64.RawURLEncoding.EncodeToString(t.binary()) }

// String is safe for logs.
func (t Token) String() string { return fmt.Sprintf("token %x of cluster %q", t.ID, t.Cluster) }

// GoString is safe for logs.
func (t Token) GoString() string { return t.String() }

func (t Token) binary() []byte {
	b := append(append(t.ID[:], t.Secret[:]...), t.CA[:]...)
	b = binary.BigEndian.AppendUint32(b, uint32(t.Expires.Unix()))
	b = append(append(b, byte(len(t.Cluster))), t.Cluster...)
	b = append(append(b, byte(len(t.Addr))), t.Addr...)
	return binary.BigEndian.AppendUint32(b, crc32.ChecksumIEEE(b))
}

// ParseToken reads what Text returned; white space around and within it is ignored.
func ParseToken(text string) (Token, error) {
	if len(text) > maxToken {
		return Token{}, errToken
	}
	rest, ok := strings.CutPrefix(strings.Join(strings.Fields(text), ""), tokenPrefix)
	if !ok {
		return Token{}, errToken
	}
	b, err := base64.RawURLEncoding.Strict().DecodeString(rest)
	if err != nil {
		return Token{}, errToken
	}
	return parseToken(b)
}

func parseToken(b []byte) (Token, error) {
	var t Token
	n := len(b) - 4
	if n < tokenFixed || binary.BigEndian.Uint32(b[n:]) != crc32.ChecksumIEEE(b[:n]) {
		return t, errToken
	}
	copy(t.ID[:], b)
	copy(t.Secret[:], b[8:])
	copy(t.CA[:], b[24:])
	t.Expires = time.Unix(int64(binary.BigEndian.Uint32(b[40:])), 0)
	var ok1, ok2 bool
	b = b[tokenFixed:n]
	t.Cluster, b, ok1 = cutString(b)
	t.Addr, b, ok2 = cutString(b)
	if !ok1 || !ok2 || len(b) != 0 {
		return Token{}, errToken
	}
	return t, nil
}

func cutString(b []byte) (string, []byte, bool) {
	if len(b) == 0 || len(b)-1 < int(b[0]) {
		return "", nil, false
	}
	n := 1 + int(b[0])
	return string(b[1:n]), b[n:], true
}

// TokenRecord is the stored form of a token. It does not contain the secret.
type TokenRecord struct {
	ID      [8]byte
	Hash    [32]byte // of id and secret
	CA      Fingerprint
	Expires time.Time
	UsedBy  KeyHash // zero: not used
}

// Record returns the record to store for t.
func (t Token) Record() TokenRecord {
	return TokenRecord{ID: t.ID, Hash: t.hash(), CA: t.CA, Expires: t.Expires}
}

func (t Token) hash() [32]byte {
	return sha256.Sum256(append(append([]byte("clusd join token\x00"), t.ID[:]...), t.Secret[:]...))
}

// Binary returns the stored form of r.
func (r TokenRecord) Binary() []byte {
	b := append(append(append([]byte{1}, r.ID[:]...), r.Hash[:]...), r.CA[:]...)
	b = binary.BigEndian.AppendUint32(b, uint32(r.Expires.Unix()))
	return append(b, r.UsedBy[:]...)
}

// ParseTokenRecord reads what Binary returned.
func ParseTokenRecord(b []byte) (TokenRecord, error) {
	var r TokenRecord
	if len(b) != recordSize || b[0] != 1 {
		return r, errors.New("stored join token is damaged")
	}
	copy(r.ID[:], b[1:])
	copy(r.Hash[:], b[9:])
	copy(r.CA[:], b[41:])
	r.Expires = time.Unix(int64(binary.BigEndian.Uint32(b[57:])), 0)
	copy(r.UsedBy[:], b[61:])
	return r, nil
}

// CheckToken returns nil if the holder of key may join with t, and otherwise a *Refused. rec is nil
// if no record has t's ID.
//
// On success the caller sets UsedBy to key, atomically with the join and on condition that the
// record is unchanged. If UsedBy already equals key, the request is a retry, and the caller repeats
// its earlier reply.
func CheckToken(rec *TokenRecord, t Token, key KeyHash, now time.Time) error {
	if rec == nil || rec.ID != t.ID {
		return &Refused{Reason: ErrTokenUnknown}
	}
	if rec.CA != t.CA {
		return &Refused{Reason: ErrTokenOtherCluster}
	}
	if h := t.hash(); subtle.ConstantTimeCompare(h[:], rec.Hash[:]) != 1 {
		return &Refused{Reason: ErrTokenUnknown}
	}
	switch unused := (rec.UsedBy == KeyHash{}); {
	case !unused && rec.UsedBy != key:
		return &Refused{Reason: ErrTokenUsed}
	case unused && !now.Before(rec.Expires):
		return &Refused{Reason: ErrTokenExpired, Text: "token has expired on " + rec.Expires.UTC().Format(time.DateTime) + " UTC"}
	}
	return nil
}
