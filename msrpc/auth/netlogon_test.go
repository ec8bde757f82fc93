package auth

import (
	"bytes"
	"context"
	"errors"
	"testing"

	"github.com/oiweiwei/go-msrpc/ssp/netlogon/crypto"
)

// The sample of [MS-NRPC] 4.3.
const (
	netlogonSampleKey = "0cb6948805f797bf2a82807973b89537"
	netlogonSampleSig = "13001a00ffff0000b37c1f0ec86468f086761f2f86f4f4c1632d1f547d2cf6ff"
	netlogonClear     = "3000000000000000000000000000000030000000000000005c005c00570049004e002d00450055003400550047003800" +
		"370048003200490056002e00320033003000360066006500760032002e006e00740074006500730074002e006d006900" +
		"630072006f0073006f00660074002e0063006f006d000000000002000000000010000000000000000000000000000000" +
		"1000000000000000570049004e002d004400310049005400420046004d003400410038005500000085bb1511fd09786d" +
		"3b61b06400000000000000000000000001000000000000000000000000000000"
	netlogonSealed = "c930c9a079d95c78bea6a3150908c11f4b68e41219bcb91680ead287da211eec66bc27df2bc9a0f4ecf25c88624e493c" +
		"59cdec6bc7b08bed84b97c33138ae3c8377cb327f3ea6076da91c5d23dbf1b2f4066a455332716b7b64f2ec9a944702d" +
		"20a85035de3b231a5216b7a6c9102bd17c7d6ab1b379445eb5a5276e360d3bcef93b5359d36b0006b0c10bc2fec73777" +
		"816a383a4614494b7b18bc34cd5447681eb48f8132a0a08a50d752826cff068c76959d49767557e503d509fa3c18b086" +
		"0a22a7e2bae50e812c5d71c31f9f1dfd143333b3043f6bf906e5d91207f1d988"
)

func TestNetlogonSample(t *testing.T) {
	stub := unhex(t, netlogonClear)
	c := &netlogonContext{key: NetlogonKey(unhex(t, netlogonSampleKey))}
	sig := c.seal(nil, stub, [8]byte(unhex(t, "717f5076c5902bcd")))
	if !bytes.Equal(sig[:32], unhex(t, netlogonSampleSig)) || !bytes.Equal(stub, unhex(t, netlogonSealed)) {
		t.Fatalf("%x\n%x", sig, stub)
	}
}

// A message sealed by another implementation is accepted once, and never if it was modified.
func TestNetlogonUnseals(t *testing.T) {
	key := NetlogonKey(unhex(t, netlogonSampleKey))
	stub := []byte("text of a controller")
	sig, err := crypto.NewCipher(t.Context(), crypto.EtypeAESSHA2, key[:], false).Wrap(t.Context(), 1, [][]byte{bytes.Clone(stub)}, [][]byte{stub})
	if err != nil {
		t.Fatal(err)
	}
	read := func(c *netlogonContext, text, sig []byte) (string, error) {
		text = bytes.Clone(text)
		err := c.Unseal(text, 0, len(text), sig)
		return string(text), err
	}
	c := &netlogonContext{key: key, seq: 1}
	if text, err := read(c, stub, sig); err != nil || text != "text of a controller" {
		t.Fatalf("%q, %v", text, err)
	}
	if _, err := read(c, stub, sig); !errors.Is(err, ErrSignature) {
		t.Errorf("replayed: %v", err)
	}
	const reserved = 32 // bytes from here on are ignored
	for at := range reserved + len(stub) {
		text, wrong := bytes.Clone(stub), bytes.Clone(sig)
		if at < reserved {
			wrong[at] ^= 1
		} else {
			text[at-reserved] ^= 1
		}
		if _, err := read(&netlogonContext{key: key, seq: 1}, text, wrong); !errors.Is(err, ErrSignature) {
			t.Errorf("byte %d changed: %v", at, err)
		}
	}
	if _, err := read(&netlogonContext{key: key, seq: 1}, stub, sig[:reserved-1]); !errors.Is(err, ErrSignature) {
		t.Errorf("short signature: %v", err)
	}
}

// Another implementation can unseal our messages.
func TestNetlogonSeals(t *testing.T) {
	key := NewNetlogonKey([16]byte{1}, [8]byte{2}, [8]byte{3})
	client := NewNetlogonClient("CORP", "NODE1", key)
	if token, done, err := client.Init(nil); done || err != nil || string(token) != "\x00\x00\x00\x00\x03\x00\x00\x00CORP\x00NODE1\x00" {
		t.Fatalf("%q %t %v", token, done, err)
	}
	if _, done, err := client.Init(unhex(t, "010000000000000000000000")); !done || err != nil {
		t.Fatal(done, err)
	}
	c := client.Context()
	theirs := crypto.NewCipher(t.Context(), crypto.EtypeAESSHA2, key[:], true)
	for seq := range uint64(3) {
		pdu := []byte("headstub of some lengthtrailer")
		sig := c.Seal(nil, pdu, 4, 23)
		if len(sig) != c.SignatureSize(LevelPrivacy) {
			t.Errorf("signature of %d bytes", len(sig))
		}
		sent := bytes.Clone(sig)
		expected, err := theirs.Unwrap(context.Background(), seq, [][]byte{pdu[4:23]}, [][]byte{pdu[4:23]}, sig)
		if err != nil || string(pdu) != "headstub of some lengthtrailer" || !bytes.Equal(expected[16:24], sent[16:24]) {
			t.Errorf("%d: %v, %q, %x instead of %x", seq, err, pdu, sent, expected)
		}
	}
}
