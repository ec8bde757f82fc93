package auth

import "crypto/rc4"

// newRC4 returns an RC4 cipher. NTLM and rc4-hmac tickets both use 16-byte keys.
func newRC4(key [16]byte) *rc4.Cipher {
	c, err := rc4.NewCipher(key[:])
	if err != nil {
		// The key size is valid, so this only happens with GODEBUG=fips140=only. That mode also
		// forbids MD5, which both mechanisms have used before they get here.
		panic(err)
	}
	return c
}
