package auth

import (
	"fmt"
	"sync"
)

// Flags of the initiator's checksum, RFC 4121 4.1.1.1 and [MS-KILE] 3.2.5.2 (GSS_C_DCE_STYLE).
const (
	gssMutual     = 0x2
	gssReplay     = 0x4
	gssSequence   = 0x8
	gssConf       = 0x10
	gssInteg      = 0x20
	gssDCEStyle   = 0x1000
	checksumGSS   = 0x8003
	gssBindings   = 16 // bytes of channel bindings
	gssFlagsStart = 4 + gssBindings
)

// krbDirection protects the messages of one direction. Sequence numbers are verified, so replayed,
// missing, reordered and reflected messages are refused.
type krbDirection interface {
	appendMIC(sig, data []byte) []byte
	checkMIC(data, sig []byte) error
	// The stub is encrypted or decrypted in place; before and after are only signed.
	appendSealed(sig, before, stub, after []byte) []byte
	openSealed(sig, before, stub, after []byte) error
}

// krbContext is session security with Kerberos keys. Without header signing signatures cover the
// stub alone.
type krbContext struct {
	id            Identity
	flags         uint32
	signHeaders   bool
	sign, seal    int // sizes of signatures
	send, receive krbDirection
}

// newKrbContext creates the context for either side. key is the acceptor's subkey. toServer and
// toClient are the initial sequence numbers.
func newKrbContext(id Identity, flags uint32, key krbKey, toServer, toClient uint32, client bool, scratch *sync.Pool) (*krbContext, error) {
	c := &krbContext{id: id, flags: flags}
	var up, down krbDirection
	switch key.etype {
	case etypeAES128, etypeAES256:
		c.sign, c.seal = cfxSignSize, cfxSealSize
		u, err := newCFX(key, usageInitiatorSeal, usageInitiatorSign, cfxSubkey, toServer, client, scratch)
		if err != nil {
			return nil, err
		}
		d, err := newCFX(key, usageAcceptorSeal, usageAcceptorSign, cfxSubkey|cfxFromAcceptor, toClient, !client, scratch)
		if err != nil {
			return nil, err
		}
		up, down = u, d
	case etypeRC4:
		c.sign, c.seal = rc4SignSize, rc4SealSize
		up, down = newRC4Direction(key.value, true, toServer), newRC4Direction(key.value, false, toClient)
	default:
		return nil, fmt.Errorf("session keys of %s are not supported", etypeName(key.etype))
	}
	c.send, c.receive = down, up
	if client {
		c.send, c.receive = up, down
	}
	return c, nil
}

func (c *krbContext) Identity() *Identity { return &c.id }

func (c *krbContext) Allows(level Level) bool {
	switch level {
	case LevelNone, LevelConnect:
		return true
	case LevelCall, LevelPkt, LevelIntegrity:
		return c.flags&gssInteg != 0
	case LevelPrivacy:
		return c.flags&(gssConf|gssInteg) == gssConf|gssInteg
	}
	return false
}

func (c *krbContext) SignatureSize(level Level) int {
	if level == LevelPrivacy {
		return c.seal
	}
	return c.sign
}

func (c *krbContext) SignHeaders(agreed bool) { c.signHeaders = agreed }

// parts splits a PDU into what is signed before the stub, the stub, and what is signed after it.
func (c *krbContext) parts(pdu []byte, stubOff, stubEnd int) (before, stub, after []byte) {
	if !c.signHeaders {
		return nil, pdu[stubOff:stubEnd], nil
	}
	return pdu[:stubOff], pdu[stubOff:stubEnd], pdu[stubEnd:]
}

// signed returns the part of pdu that a MIC covers.
func (c *krbContext) signed(pdu []byte, stubOff, stubEnd int) []byte {
	if !c.signHeaders {
		return pdu[stubOff:stubEnd]
	}
	return pdu
}

func (c *krbContext) Seal(sig, pdu []byte, stubOff, stubEnd int) []byte {
	before, stub, after := c.parts(pdu, stubOff, stubEnd)
	return c.send.appendSealed(sig, before, stub, after)
}

func (c *krbContext) Sign(sig, pdu []byte, stubOff, stubEnd int) []byte {
	return c.send.appendMIC(sig, c.signed(pdu, stubOff, stubEnd))
}

func (c *krbContext) Unseal(pdu []byte, stubOff, stubEnd int, sig []byte) error {
	before, stub, after := c.parts(pdu, stubOff, stubEnd)
	return c.receive.openSealed(sig, before, stub, after)
}

func (c *krbContext) Verify(pdu []byte, stubOff, stubEnd int, sig []byte) error {
	return c.receive.checkMIC(c.signed(pdu, stubOff, stubEnd), sig)
}

// listMIC returns the SPNEGO mechListMIC, which Kerberos signs like any other message.

func (c *krbContext) listMIC(list []byte) []byte { return c.send.appendMIC(nil, list) }

func (c *krbContext) checkListMIC(list, mic []byte) error { return c.receive.checkMIC(list, mic) }

// listMICDue returns false: with Kerberos, a mechListMIC is only needed if the server asks for it,
// RFC 4178 5.
func (c *krbContext) listMICDue() bool { return false }
