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

// rc4State is RC4 for a new key with each message. crypto/rc4 would allocate 1 KiB for each key and
// divide for each byte of it, which costs more than the rest of a small call.
type rc4State struct {
	s    [256]byte
	i, j byte
}

func (c *rc4State) reset(key *[16]byte) {
	for i := range c.s {
		c.s[i] = byte(i)
	}
	j := byte(0)
	for i := range c.s {
		j += c.s[i] + key[i%len(key)]
		c.s[i], c.s[j] = c.s[j], c.s[i]
	}
	c.i, c.j = 0, 0
}

// apply encrypts or decrypts b in place.
func (c *rc4State) apply(b []byte) {
	i, j := c.i, c.j
	for n := range b {
		i++
		j += c.s[i]
		c.s[i], c.s[j] = c.s[j], c.s[i]
		b[n] ^= c.s[c.s[i]+c.s[j]]
	}
	c.i, c.j = i, j
}
