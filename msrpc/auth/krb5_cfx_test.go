package auth

import (
	"bytes"
	"encoding/binary"
	"slices"
	"sync"
	"testing"
)

// The sender chooses the amount of filler. The tokens are made by gokrb5's cipher.
func TestCFXAcceptsAnyFiller(t *testing.T) {
	key := krbKey{etype: etypeAES256, value: bytes.Repeat([]byte{7}, 32)}
	lib, err := cipherOf(key)
	if err != nil {
		t.Fatal(err)
	}
	plain := []byte("some stub data")
	for ec := range cfxEC + 2 {
		header := []byte{5, 4, cfxSubkey | cfxSealed, 0xff, 0, byte(ec), 15: 0}
		_, text, err := lib.EncryptMessage(key.value, slices.Concat(plain, make([]byte, ec), header), usageInitiatorSeal)
		if err != nil {
			t.Fatal(err)
		}
		binary.BigEndian.PutUint16(header[6:], cfxRRC)
		const confounder = 16
		stub, end := text[confounder:confounder+len(plain)], text[confounder+len(plain):]
		d, err := newCFX(key, usageInitiatorSeal, usageInitiatorSign, cfxSubkey, 0, false, new(sync.Pool))
		if err != nil {
			t.Fatal(err)
		}
		err = d.openSealed(slices.Concat(header, end, text[:confounder]), nil, stub, nil)
		if opened := err == nil && bytes.Equal(stub, plain); opened != (ec <= cfxEC) {
			t.Errorf("%d bytes of filler: %q, %v", ec, stub, err)
		}
	}
}
