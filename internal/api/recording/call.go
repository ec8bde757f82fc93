package recording

import (
	"encoding/json"
	"time"
)

// Withheld stands for a text that may be a secret.
const Withheld = "(withheld)"

// The values of Call.Interface that are no RPC interface, and that of ClusAPI.
const (
	ClusAPI      = "clusapi"
	CIM          = "cim"   // an operation of WMI, whether it came over DCOM or WS-Management
	WSManagement = "wsman" // an envelope
	Connection   = "rpc"   // a logon, or a request for an unknown interface
)

// Call is one recorded call with its answer.
type Call struct {
	Time   time.Time `json:"time"` // when the call began
	Micros int64     `json:"micros"`
	Node   string    `json:"node"`
	Client string    `json:"client,omitempty"` // address and port
	Server string    `json:"server,omitempty"` // the address and port that the client has reached
	User   string    `json:"user,omitempty"`   // "" without a logon

	Interface string  `json:"interface"`
	Version   uint16  `json:"version,omitempty"`
	NDR64     bool    `json:"ndr64,omitempty"`
	Level     uint8   `json:"level,omitempty"`  // of RPC authentication
	Object    string  `json:"object,omitempty"` // the object UUID of an RPC call, or a CIM namespace
	Opnum     *uint16 `json:"opnum,omitempty"`
	Method    string  `json:"method,omitempty"`
	Control   string  `json:"control,omitempty"` // the control code in hex, with its name if it has one

	Status uint32 `json:"status"`           // a Win32 code, an HRESULT or the status of HTTP
	Result string `json:"result,omitempty"` // the name of Status
	Fault  uint32 `json:"fault,omitempty"`  // of RPC; such a call has no Out

	// In and Out are objects with the parameters. Bytes are a Buffer.
	In   json.RawMessage `json:"in,omitempty"`
	Out  json.RawMessage `json:"out,omitempty"`
	Note string          `json:"note,omitempty"` // why In or Out is missing
}

// Buffer is a decoded sequence of bytes. At most one field besides Size is set. Bytes that the
// content does not cover count as zero.
type Buffer struct {
	Size       int        `json:"size"`
	Withheld   bool       `json:"withheld,omitempty"`
	Number     *uint64    `json:"number,omitempty"` // little-endian
	Text       []string   `json:"text,omitempty"`   // in UTF-16, each with a NUL
	Hex        string     `json:"hex,omitempty"`
	SDDL       string     `json:"sddl,omitempty"` // a security descriptor
	Properties []Property `json:"properties,omitempty"`
	Batch      []Command  `json:"batch,omitempty"`
}

// Property is one value of a property list. Name is empty for a further value of the property
// before it.
type Property struct {
	Name   string `json:"name,omitempty"`
	Syntax uint32 `json:"syntax"`
	Buffer
}

// Command is one command of a registry batch.
type Command struct {
	Command uint32 `json:"command"`
	Name    string `json:"name"`
	Type    uint32 `json:"type"`
	Buffer
}
