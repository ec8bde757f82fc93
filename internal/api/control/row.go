package control

import "slices"

// Parts of a control code ([MS-CMRP] 3.1.4.3).
const (
	Function = 0x00ffffff // all but the top byte, which names the class
	Modifies = 0x00400000 // set if the code changes something
)

// The classes of objects, as the top byte of a code names them.
const (
	resource byte = iota + 1
	resourceType
	group
	node
	network
	netInterface
	cluster
)

var (
	withProperties  = []byte{resource, resourceType, group, node, network, netInterface, cluster}
	withMaintenance = []byte{resource, group, cluster}
)

// Access says who may send a code.
type Access int

// The kinds of access. A code with the Modifies bit has All or Internal.
const (
	All          Access = iota // clients with full access; every call is audited
	AllUnaudited               // the same for a code that clients poll; only refusals are audited
	Backup                     // clients with full access or the backup privilege
	Read                       // clients with read access
	Internal                   // only nodes, which send it to the handler of a resource type
)

// Row describes a code. The server enforces its access.
type Row struct {
	Code    uint32
	Classes []byte // set if Code lacks the top byte
	Access  Access

	// Request and Reply name the Go type that is sent as JSON. The other formats are text (UTF-16),
	// DWORD, properties (a property list), bytes and JSON. Numbers are little-endian.
	Request, Reply string

	Action string // if set, the code is audited under this name
	Secret bool   // the request is encrypted while the database carries it to another node
}

// JSON describes a code of the cluster with the types that it exchanges as JSON.
type JSON[Request, Reply any] Row

// None is the request or the reply of a code that has none.
type None = struct{}

// Find returns the row of a code that has its top byte. An unknown code gets the zero Row, which
// requires full access.
func Find(code uint32) (Row, bool) {
	for _, r := range Table {
		if r.Classes == nil && r.Code == code || r.Code == code&Function && slices.Contains(r.Classes, byte(code>>24)) {
			return r, true
		}
	}
	return Row{}, false
}
