package msrpc

import (
	"github.com/oiweiwei/go-msrpc/midl/uuid"

	"clusd/msrpc/auth"
	"clusd/msrpc/ndr"
)

// mgmt is the remote management interface, which every server offers on every endpoint
// ([C706] appendix Q, [MS-RPCE] 2.2.1.3).
type mgmt struct {
	s *Server
}

// The operations of the management interface.
const (
	mgmtInqIfIDs = iota
	mgmtInqStats
	mgmtIsListening
	mgmtStopListening
	mgmtInqPrincName
	mgmtOps
)

// Results in the status parameters of the management interface and the endpoint mapper.
const (
	statusOK             = 0
	statusAccessDenied   = 5     // ERROR_ACCESS_DENIED
	statusBufferTooSmall = 0x7a  // ERROR_INSUFFICIENT_BUFFER
	statusUnknownService = 0x6d3 // RPC_S_UNKNOWN_AUTHN_SERVICE
)

func newMgmt(s *Server) *Interface {
	return &Interface{
		Name: "mgmt", ID: *uuid.MustParse("afa8bd80-7d8a-11c9-bef4-08002b102989"), Major: 1,
		MinLevel: auth.LevelNone, AllowAnonymous: true, NumOps: mgmtOps, Handler: &mgmt{s},
	}
}

type ifID struct {
	ID           uuid.UUID
	Major, Minor uint16
}

type ifIDVector struct {
	Count uint32
	IDs   []*ifID `ndr:"size=Count"`
}

type inqIfIDsOut struct {
	Vector *ifIDVector `ndr:"unique"`
	Status uint32
}

type inqStatsIn struct {
	Count uint32
}

type inqStatsOut struct {
	Count  uint32
	Stats  []uint32 `ndr:"size=Count"`
	Status uint32
}

type listeningOut struct {
	Status uint32
	Result uint32
}

type statusOut struct {
	Status uint32
}

type inqPrincNameIn struct {
	AuthType uint32
	Size     uint32
}

type inqPrincNameOut struct {
	Size   uint32 `ndr:"-"`
	Name   string `ndr:"ascii,size=Size"`
	Status uint32
}

// Blocks implements Handler.
func (m *mgmt) Blocks(uint16) bool { return false }

// Serve implements Handler.
func (m *mgmt) Serve(c *Call) error {
	switch c.Opnum {
	case mgmtInqIfIDs:
		return m.inqIfIDs(c)
	case mgmtInqStats:
		return m.inqStats(c)
	case mgmtIsListening:
		return c.encode(&listeningOut{Status: statusOK, Result: 1})
	case mgmtStopListening:
		return c.encode(&statusOut{Status: statusAccessDenied})
	case mgmtInqPrincName:
		return m.inqPrincName(c)
	}
	return FaultOpRange
}

func (m *mgmt) inqIfIDs(c *Call) error {
	v := &ifIDVector{Count: uint32(len(m.s.served))}
	for _, i := range m.s.served {
		v.IDs = append(v.IDs, &ifID{ID: i.ID, Major: i.Major, Minor: i.Minor})
	}
	return c.encode(&inqIfIDsOut{Vector: v, Status: statusOK})
}

func (m *mgmt) inqStats(c *Call) error {
	const limit = 50 // [MS-RPCE] 2.2.1.3.2
	var in inqStatsIn
	if err := c.decode(&in); err != nil {
		return err
	}
	if in.Count > limit {
		return FaultBadStub
	}
	st := &m.s.stats // calls received and sent, PDUs received and sent
	all := []uint32{st.calls.Load(), 0, st.pktsIn.Load(), st.pktsOut.Load()}
	all = all[:min(int(in.Count), len(all))]
	return c.encode(&inqStatsOut{Count: uint32(len(all)), Stats: all, Status: statusOK})
}

func (m *mgmt) inqPrincName(c *Call) error {
	const limit = 4096
	var in inqPrincNameIn
	if err := c.decode(&in); err != nil {
		return err
	}
	if in.Size == 0 || in.Size > limit {
		return FaultBadStub
	}
	out := inqPrincNameOut{Size: in.Size, Name: m.s.principal}
	switch {
	case in.AuthType > 0xff || m.s.mechs[uint8(in.AuthType)] == nil:
		out.Name, out.Status = "", statusUnknownService
	case len(out.Name) >= int(in.Size):
		out.Name, out.Status = "", statusBufferTooSmall
	}
	return c.encode(&out)
}

// decode reads the in stub into v.
func (c *Call) decode(v any) error {
	if _, err := ndr.Decode(c.Stub, c.Format, v); err != nil {
		return FaultBadStub
	}
	c.Describe("", v, nil)
	return nil
}

// encode appends v to the reply.
func (c *Call) encode(v any) error {
	if c.trace != nil {
		c.trace.Out = v
	}
	out, err := ndr.Append(c.Reply, c.ReplyFormat(), v)
	c.Reply = out
	return err
}
