package auth

import (
	"cmp"
	"crypto/rand"
	"errors"
	"fmt"

	"github.com/oiweiwei/gokrb5.fork/v9/crypto"
	"github.com/oiweiwei/gokrb5.fork/v9/crypto/etype"
)

// Encryption types, RFC 3961 8.3.
const (
	etypeAES128     int32 = 17 // aes128-cts-hmac-sha1-96, RFC 3962
	etypeAES256     int32 = 18 // aes256-cts-hmac-sha1-96
	etypeAES128SHA2 int32 = 19 // RFC 8009; not supported
	etypeAES256SHA2 int32 = 20
	etypeRC4        int32 = 23 // rc4-hmac, RFC 4757
)

// etypeNames maps the supported encryption types to the names that MIT and Heimdal print.
var etypeNames = map[int32]string{
	etypeAES128: "aes128-cts-hmac-sha1-96", etypeAES256: "aes256-cts-hmac-sha1-96", etypeRC4: "rc4-hmac",
}

// otherETypeNames names the unsupported encryption types that current KDCs use.
var otherETypeNames = map[int32]string{
	etypeAES128SHA2: "aes128-cts-hmac-sha256-128", etypeAES256SHA2: "aes256-cts-hmac-sha384-192",
	25: "camellia128-cts-cmac", 26: "camellia256-cts-cmac",
}

// etypeName returns the name of an encryption type, or its number.
func etypeName(id int32) string {
	return cmp.Or(etypeNames[id], otherETypeNames[id], fmt.Sprintf("encryption type %d", id))
}

// Key usages, RFC 4120 7.5.1 and RFC 4121 2.
const (
	usageTicket        uint32 = 2
	usageAuthenticator uint32 = 11
	usageAPRep         uint32 = 12
	usagePAC           uint32 = 17 // KERB_NON_KERB_CKSUM_SALT, [MS-PAC] 2.8
	usageAcceptorSeal  uint32 = 22
	usageAcceptorSign  uint32 = 23
	usageInitiatorSeal uint32 = 24
	usageInitiatorSign uint32 = 25
)

var errDecrypt = errors.New("cannot be decrypted")

// cipherOf returns the cryptographic primitives for k, after checking its type and length.
func cipherOf(k krbKey) (etype.EType, error) {
	if _, ok := etypeNames[k.etype]; !ok {
		return nil, fmt.Errorf("%s is not supported", etypeName(k.etype))
	}
	e, err := crypto.GetEtype(k.etype)
	if err != nil {
		return nil, err
	}
	if len(k.value) != e.GetKeyByteSize() {
		return nil, fmt.Errorf("key of %d bytes for %s", len(k.value), etypeName(k.etype))
	}
	return e, nil
}

// decrypt verifies and decrypts data from a peer. It checks the length first, because the library
// does not.
func (k krbKey) decrypt(e encrypted, usage uint32) ([]byte, error) {
	c, err := cipherOf(k)
	if err != nil {
		return nil, err
	}
	if e.etype != k.etype || len(e.content) < c.GetConfounderByteSize()+c.GetHMACBitLength()/8 {
		return nil, errDecrypt
	}
	plain, err := c.DecryptMessage(k.value, e.content, usage)
	if err != nil {
		return nil, errDecrypt
	}
	return plain, nil
}

func (k krbKey) encrypt(plain []byte, usage uint32) (encrypted, error) {
	c, err := cipherOf(k)
	if err != nil {
		return encrypted{}, err
	}
	_, content, err := c.EncryptMessage(k.value, plain, usage)
	return encrypted{etype: k.etype, content: content}, err
}

// newSubkey builds a random key of the type of k.
func (k krbKey) newSubkey() krbKey {
	sub := krbKey{etype: k.etype, value: make([]byte, len(k.value))}
	rand.Read(sub.value)
	return sub
}
