package auth

import (
	"encoding/binary"
	"errors"
	"maps"
	"slices"

	"golang.org/x/crypto/cryptobyte"
	"golang.org/x/crypto/cryptobyte/asn1"
)

// ClassCIFS is the service class of SMB.
const ClassCIFS = "cifs"

// Handover checks Kerberos logons for a helper program that has its own GSS-API acceptor, such as
// smbd. The helper gets random keys in place of the machine's keytab. It can therefore decrypt only
// the tickets that were checked here and then encrypted for it. It is safe for concurrent use.
type Handover struct {
	mech *Kerberos
	keys map[int32]krbKey // the helper's, by encryption type
}

// NewHandover returns a Handover with the keytab and rules of m. It also accepts tickets of class.
func NewHandover(m *Kerberos, class string) *Handover {
	cfg := m.cfg
	cfg.Classes = append(slices.Clip(cfg.Classes), class)
	h := &Handover{mech: NewKerberos(cfg), keys: map[int32]krbKey{}}
	for etype, size := range map[int32]int{etypeAES128: 16, etypeAES256: 32, etypeRC4: 16} {
		h.keys[etype] = krbKey{etype: etype, value: make([]byte, size)}.newSubkey()
	}
	return h
}

// Available reports whether the machine's keytab has a key that could decrypt a ticket.
func (h *Handover) Available() bool { return h.mech.available() }

// Keytab returns the contents of the helper's keytab file. The name of the keys does not matter,
// because an acceptor without a name of its own tries every key.
func (h *Handover) Keytab() []byte {
	const nameType, version = 1, 1
	be := binary.BigEndian
	counted := func(b []byte, s string) []byte { return append(be.AppendUint16(b, uint16(len(s))), s...) }
	file := []byte{5, 2}
	for _, etype := range slices.Sorted(maps.Keys(h.keys)) {
		e := counted(counted(counted(be.AppendUint16(nil, 2), "HANDOVER.INVALID"), ClassHost), "localhost")
		e = append(be.AppendUint32(be.AppendUint32(e, nameType), 0), version)
		e = counted(be.AppendUint16(e, uint16(etype)), string(h.keys[etype].value))
		file = append(be.AppendUint32(file, uint32(len(e))), e...)
	}
	return file
}

// Accept checks the AP-REQ in a SPNEGO or GSS token. It returns nil and no error if the token has
// none. Otherwise it returns the ticket's owner, and a copy of the token for the helper.
//
// The copy has the same length and session key. Its ticket lacks the PAC, which the helper could
// check only as a member of the domain. Errors are those of Acceptor.Accept.
func (h *Handover) Accept(token []byte) (id *Identity, forHelper []byte, err error) {
	forHelper = slices.Clone(token)
	request := apRequestIn(forHelper)
	if request == nil {
		return nil, nil, nil
	}
	r, err := parseAPReq(request)
	if err != nil {
		return nil, nil, err
	}
	a := &krbAcceptor{mech: h.mech, messages: &MessageOptions{}, checksumOptional: true}
	logon, err := a.check(r)
	if err != nil {
		return nil, nil, err
	}
	plain, err := withoutAuthData(logon.ticket.plain)
	if err != nil {
		return nil, nil, err
	}
	sealed, err := h.keys[r.ticket.etype].encrypt(plain, usageTicket)
	if err != nil {
		return nil, nil, err
	}
	if len(sealed.content) != len(r.ticket.content) {
		return nil, nil, logon.refuse(errors.New("the ticket changed its length when it was encrypted again"))
	}
	copy(r.ticket.content, sealed.content) // which is a part of forHelper
	return logon.id, forHelper, nil
}

// mechanismToken returns the token within a SPNEGO token, and any other token as it is.
func mechanismToken(token []byte) []byte {
	if init, err := parseInit(token); err == nil {
		return init.token
	}
	if resp, err := parseResp(token); err == nil {
		return resp.token
	}
	return token
}

// apRequestIn returns the part of a token that is an AP-REQ, or nil.
func apRequestIn(token []byte) []byte {
	if token = stripGSSHeader(mechanismToken(token)); !cryptobyte.String(token).PeekASN1Tag(appTag(tagAPReq)) {
		return nil
	}
	return token
}

// withoutAuthData removes the authorization data from an EncTicketPart. It pads the result with
// zeros to the old length, as RFC 3961 5.3 allows a cipher to do.
func withoutAuthData(plain []byte) ([]byte, error) {
	const authData = 10
	d := newDER(plain)
	app := d.sub(appTag(tagEncTicket))
	fields := app.sub(asn1.SEQUENCE)
	b := newBuilder()
	b.in(appTag(tagEncTicket), func(b builder) {
		b.in(asn1.SEQUENCE, func(b builder) {
			var field cryptobyte.String
			var tag asn1.Tag
			for fields.s.ReadAnyASN1Element(&field, &tag) {
				if tag != ctxTag(authData) {
					b.AddBytes(field)
				}
			}
		})
	})
	fields.end()
	out, err := b.Bytes()
	if err = errors.Join(d.err("ticket"), err); err != nil {
		return nil, err
	}
	return append(out, make([]byte, len(plain)-len(out))...), nil
}
