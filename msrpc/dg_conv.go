package msrpc

import (
	"crypto/rand"

	"github.com/oiweiwei/go-msrpc/midl/uuid"

	"clusd/msrpc/ndr"
)

// The conversation manager ([C706] appendix P). A server calls conv on the client to learn who it
// is. A client calls convc on the server to keep its context handles alive.
var (
	syntaxConv  = SyntaxID{ID: *uuid.MustParse("333a2276-0000-0000-0d00-00809c000000"), Major: 3}
	syntaxConvc = SyntaxID{ID: *uuid.MustParse("4a967f14-3000-0000-0d00-012882000000"), Major: 1}
)

// The operations of conv that [MS-RPCE] 3.2.3.1.8 allows.
const (
	convWhoAreYou2    = 1
	convWhoAreYouAuth = 3
	convAuthMore      = 4
)

const (
	convTokenRoom      = 856        // bytes of a token that fit into one packet of minPacketSize
	maxConvToken       = 4096       // bytes of a whole token
	partialCredentials = 0x16c9a117 // rpc_s_partial_credentials: convAuthMore returns the rest
)

type whoAreYouIn struct {
	Activity uuid.UUID
	Boot     uint32
}

type whoAreYouOut struct {
	Seq    uint32 // of the activity's current call
	Space  uuid.UUID
	Status uint32
}

type whoAreYouAuthIn struct {
	Activity uuid.UUID
	Boot     uint32
	Token    []byte `ndr:"size=Length"`
	Length   uint32
	Room     uint32
}

type whoAreYouAuthOut struct {
	Seq    uint32
	Space  uuid.UUID
	Room   uint32 `ndr:"-"`
	Token  []byte `ndr:"size=Room,len=Length"`
	Length uint32
	Status uint32
}

type authMoreIn struct {
	Activity uuid.UUID
	Boot     uint32
	Offset   uint32
	Room     uint32
}

type authMoreOut struct {
	Room   uint32 `ndr:"-"`
	Token  []byte `ndr:"size=Room,len=Length"`
	Length uint32
	Status uint32
}

// decode reads the body of an unauthenticated packet into v.
func (p *packet) decode(v any) error {
	_, err := ndr.Decode(p.body, ndr.Format{BigEndian: bool(p.order)}, v)
	return err
}

// randomUUID returns a UUID of version 4 that cannot be guessed.
func randomUUID() uuid.UUID {
	var b [16]byte
	rand.Read(b[:])
	b[6], b[8] = b[6]&0x0f|0x40, b[8]&0x3f|0x80
	return order(true).uuid(b[:])
}
