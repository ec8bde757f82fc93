package auth

import (
	"crypto/hmac"
	"crypto/md5"
	"encoding/binary"
	"unicode"

	"golang.org/x/crypto/md4" //nolint:staticcheck // NTLM is built on it
)

// The null-terminated constants of [MS-NLMP] 3.4.5.2 and 3.4.5.3.
const (
	clientSignMagic = "session key to client-to-server signing key magic constant\x00"
	serverSignMagic = "session key to server-to-client signing key magic constant\x00"
	clientSealMagic = "session key to client-to-server sealing key magic constant\x00"
	serverSealMagic = "session key to server-to-client sealing key magic constant\x00"
)

// ntHash is NTOWFv1, [MS-NLMP] 3.3.1.
func ntHash(password string) (out [16]byte) {
	h := md4.New()
	h.Write(utf16le(password))
	h.Sum(out[:0])
	return out
}

func hmacMD5(key []byte, parts ...[]byte) (out [16]byte) {
	h := hmac.New(md5.New, key)
	for _, p := range parts {
		h.Write(p)
	}
	h.Sum(out[:0])
	return out
}

func md5Key(key []byte, magic string) (out [16]byte) {
	var b [16 + 64]byte
	return md5.Sum(append(append(b[:0], key...), magic...))
}

// ntowfv2 is NTOWFv2, [MS-NLMP] 3.3.2, of the names in UTF-16 as the client sent them.
func ntowfv2(hash [16]byte, user, domain []byte) [16]byte {
	var buf [2 * maxName]byte
	upper := buf[:0]
	for i := 0; i+1 < len(user); i += 2 {
		u := binary.LittleEndian.Uint16(user[i:])
		upper = binary.LittleEndian.AppendUint16(upper, uint16(upperRune(rune(u))))
	}
	return hmacMD5(hash[:], upper, domain)
}

// upperRune applies Windows' simple upper-casing. It never maps outside the BMP, and it leaves a
// letter unchanged if its capital is also the capital of another letter.
func upperRune(r rune) rune {
	switch {
	case r == 0xb5 || r == 0x131 || r == 0x17f || r > 0xffff:
		return r
	case r < 0x80:
		if 'a' <= r && r <= 'z' {
			r -= 'a' - 'A'
		}
		return r
	}
	if up := unicode.ToUpper(r); up <= 0xffff {
		return up
	}
	return r
}

// ntProof computes the NTProofStr over temp, the client's NTLMv2_CLIENT_CHALLENGE including its
// trailing bytes.
func ntProof(responseKey [16]byte, serverChallenge [8]byte, temp []byte) [16]byte {
	return hmacMD5(responseKey[:], serverChallenge[:], temp)
}

// rc4Key encrypts or decrypts a session key (RC4K of [MS-NLMP] 6).
func rc4Key(key, in [16]byte) (out [16]byte) {
	newRC4(key).XORKeyStream(out[:], in[:])
	return out
}

// handshakeMIC computes the MIC of [MS-NLMP] 3.1.5.1.2 over the three messages, with the MIC field
// treated as zero. authenticate must have at least authenticateHeader bytes.
func handshakeMIC(sessionKey [16]byte, negotiate, challenge, authenticate []byte) [16]byte {
	var zero [16]byte
	return hmacMD5(sessionKey[:], negotiate, challenge,
		authenticate[:micOffset], zero[:], authenticate[authenticateHeader:])
}
