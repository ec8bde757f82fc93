package auth

import (
	"encoding/binary"
	"errors"
	"fmt"
	"strconv"
	"strings"
)

// Types of PAC_INFO_BUFFER, [MS-PAC] 2.4.
const (
	pacLogonInfo       = 1
	pacServerSignature = 6
	pacClientInfo      = 10

	adWin2kPAC = 128 // ad-type of a PAC, [MS-KILE] 2.2

	// Limits on a parsed PAC. Domain controllers allow 1,015 groups.
	maxPACBuffers = 64
	maxPACGroups  = 8192
)

// Flags of KERB_VALIDATION_INFO.UserFlags, [MS-PAC] 2.5.
const (
	logonExtraSIDs      = 0x20
	logonResourceGroups = 0x200
)

var errPAC = errors.New("malformed logon information")

// logonInfo holds the fields of KERB_VALIDATION_INFO that this package uses, [MS-PAC] 2.5.
type logonInfo struct {
	user, domain string
	domainSID    string
	sid          string   // of the user
	groups       []string // SIDs of domain groups, extra SIDs and resource groups
	key          [16]byte // UserSessionKey; zero in a PAC
}

// parsePAC returns the buffers of a PAC by type, [MS-PAC] 2.3. If a type occurs twice, the first
// buffer is used.
func parsePAC(pac []byte) (map[uint32][]byte, error) {
	if len(pac) < 8 {
		return nil, errPAC
	}
	count := binary.LittleEndian.Uint32(pac)
	if count > maxPACBuffers || binary.LittleEndian.Uint32(pac[4:]) != 0 || len(pac) < 8+16*int(count) {
		return nil, errPAC
	}
	buffers := make(map[uint32][]byte, count)
	for i := range int(count) {
		b := pac[8+16*i:]
		kind, size, offset := binary.LittleEndian.Uint32(b), uint64(binary.LittleEndian.Uint32(b[4:])), binary.LittleEndian.Uint64(b[8:])
		if offset > uint64(len(pac)) || size > uint64(len(pac))-offset {
			return nil, errPAC
		}
		if _, twice := buffers[kind]; !twice {
			buffers[kind] = pac[offset : offset+size : offset+size]
		}
	}
	return buffers, nil
}

// Signature types of PAC_SIGNATURE_DATA, [MS-PAC] 2.8, with their size and key type.
var pacSignatures = map[uint32]struct {
	size  int
	etype int32
}{
	0xffffff76: {16, etypeRC4}, // KERB_CHECKSUM_HMAC_MD5
	15:         {12, etypeAES128},
	16:         {12, etypeAES256},
	19:         {16, 19}, // RFC 8009: only the domain's own key can have these types
	20:         {24, 20},
}

// verifyPAC checks the server signature with the service key. It modifies pac temporarily and
// restores it.
func verifyPAC(pac []byte, buffers map[uint32][]byte, key krbKey) error {
	const kdcSignature = 7
	sig := buffers[pacServerSignature]
	if len(sig) < 4 {
		return errors.New("the PAC is not signed")
	}
	kind := pacSignatures[binary.LittleEndian.Uint32(sig)]
	if kind.size == 0 || len(sig) < 4+kind.size || kind.etype != key.etype {
		return fmt.Errorf("the PAC's signature type does not match the service's %s key", etypeName(key.etype))
	}
	lib, err := cipherOf(key)
	if err != nil {
		return err
	}
	expected := append([]byte(nil), sig[4:4+kind.size]...)
	clear(sig[4 : 4+kind.size])
	if kdc := buffers[kdcSignature]; len(kdc) >= 4 {
		if size := pacSignatures[binary.LittleEndian.Uint32(kdc)].size; len(kdc) >= 4+size {
			saved := append([]byte(nil), kdc[4:4+size]...)
			clear(kdc[4 : 4+size])
			defer copy(kdc[4:], saved)
		}
	}
	right := lib.VerifyChecksum(key.value, pac, expected, usagePAC)
	copy(sig[4:], expected)
	if !right {
		return errors.New("the signature of the PAC is wrong")
	}
	return nil
}

// checkClientInfo compares PAC_CLIENT_INFO with the ticket, [MS-PAC] 2.7: a PAC of another ticket
// is refused.
func checkClientInfo(b []byte, t *encTicket) error {
	if len(b) < 10 {
		return errors.New("the PAC does not name its client")
	}
	size := int(binary.LittleEndian.Uint16(b[8:]))
	if size%2 != 0 || len(b) < 10+size {
		return errPAC
	}
	name, stamp := utf16String(b[10:10+size]), binary.LittleEndian.Uint64(b)
	if stamp != filetime(t.authTime) {
		return errors.New("the PAC belongs to another logon")
	}
	// An enterprise name appears in full, and a name from another realm includes that realm.
	if client := t.client.String(); name != client && name != client+"@"+t.realm {
		return fmt.Errorf("the PAC belongs to %q", name)
	}
	return nil
}

// ndrReader reads the little-endian NDR of one structure. After the first failure, all methods
// return zero values.
type ndrReader struct {
	b   []byte
	at  int
	bad bool
}

func (r *ndrReader) take(n, align int) []byte {
	at := (r.at + align - 1) / align * align
	if r.bad || n < 0 || n > len(r.b)-at {
		r.bad = true
		return nil
	}
	r.at = at + n
	return r.b[at : at+n]
}

func (r *ndrReader) u32() uint32 {
	if b := r.take(4, 4); b != nil {
		return binary.LittleEndian.Uint32(b)
	}
	return 0
}

// count reads the conformance of an array whose elements have at least size bytes.
func (r *ndrReader) count(size int) int {
	n := r.u32()
	if n > maxPACGroups || int(n)*size > len(r.b)-r.at {
		r.bad = true
		return 0
	}
	return int(n)
}

// text reads the characters of an RPC_UNICODE_STRING, if its pointer was not NULL.
func (r *ndrReader) text(present bool) string {
	if !present {
		return ""
	}
	r.u32() // max count
	offset, actual := r.u32(), r.u32()
	if offset != 0 || actual > maxName {
		r.bad = true
		return ""
	}
	return utf16String(r.take(2*int(actual), 2))
}

// sid reads a conformant RPC_SID, [MS-DTYP] 2.4.2.3.
func (r *ndrReader) sid() string {
	n := r.u32()
	head := r.take(8, 4)
	if head == nil || n > 15 || head[0] != 1 || uint32(head[1]) != n {
		r.bad = true
		return ""
	}
	var authority uint64
	for _, o := range head[2:] {
		authority = authority<<8 | uint64(o)
	}
	s := "S-1-" + strconv.FormatUint(authority, 10)
	for range n {
		s = child(s, r.u32())
	}
	return s
}

func child(sid string, rid uint32) string { return sid + "-" + strconv.FormatUint(uint64(rid), 10) }

// groups reads an array of GROUP_MEMBERSHIP as SIDs of a domain.
func (r *ndrReader) groups(domain string) (out []string) {
	for range r.count(8) {
		rid := r.u32()
		r.u32() // attributes
		out = append(out, child(domain, rid))
	}
	return out
}

// parseLogonInfo reads KERB_VALIDATION_INFO in the type serialization of [MS-RPCE] 2.2.6.
func parseLogonInfo(b []byte) (*logonInfo, error) {
	const header = 16 // common and private
	if len(b) < header+4 || b[0] != 1 || b[1] != 0x10 {
		return nil, errPAC
	}
	r := &ndrReader{b: b[header:]}
	r.u32() // referent of the whole
	return r.logonInfo(true)
}

// logonInfo reads a KERB_VALIDATION_INFO or, if pac is false, the corresponding fields of a
// NETLOGON_VALIDATION_SAM_INFO4 ([MS-NRPC] 2.2.1.4.13). The latter ends with different fields and
// lists resource groups among the extra SIDs.
func (r *ndrReader) logonInfo(pac bool) (*logonInfo, error) {
	out := &logonInfo{}
	r.take(6*8, 4) // times
	// EffectiveName, FullName, LogonScript, ProfilePath, HomeDirectory, HomeDirectoryDrive
	var names [6]bool
	for i := range names {
		names[i] = r.unicode()
	}
	r.take(2*2, 2) // counts of logons
	user, primary := r.u32(), r.u32()
	r.u32() // GroupCount, also before the array
	groups := r.u32() != 0
	flags := r.u32()
	copy(out.key[:], r.take(16, 1)) // UserSessionKey
	server, domain := r.unicode(), r.unicode()
	domainSID := r.u32() != 0
	r.take(2*4+4+4+2*8+2*4, 4) // reserved, account control, status, times of failures, count, reserved
	r.u32()                    // SidCount, also before the array
	extra := r.u32() != 0
	var resourceSID, resource bool
	if pac {
		resourceSID = r.u32() != 0
		r.u32() // ResourceGroupCount, also before the array
		resource = r.u32() != 0
	} else {
		r.take(12*8, 4) // DnsLogonDomainName, Upn, ExpansionStrings, whose characters come last
	}
	out.user = r.text(names[0])
	for _, present := range names[1:] {
		r.text(present)
	}
	var rids []uint32
	if groups {
		for range r.count(8) {
			rids = append(rids, r.u32())
			r.u32() // attributes
		}
	}
	r.text(server)
	out.domain = r.text(domain)
	if !domainSID {
		return nil, errPAC
	}
	out.domainSID = r.sid()
	out.sid = child(out.domainSID, user)
	for _, rid := range append(rids, primary) {
		out.groups = append(out.groups, child(out.domainSID, rid))
	}
	r.others(out, flags, extra, resourceSID, resource)
	if r.bad {
		return nil, errPAC
	}
	return out, nil
}

// ParseValidation parses the NETLOGON_VALIDATION_SAM_INFO4 ([MS-NRPC] 2.2.1.4.13) that a domain
// controller returns for a successful logon. It returns the identity and the UserSessionKey. domain
// is the NetBIOS name of this machine's domain, whose Domain Admins are local Administrators.
func ParseValidation(b []byte, domain string) (*Identity, [16]byte, error) {
	info, err := (&ndrReader{b: b}).logonInfo(false)
	if err != nil {
		return nil, [16]byte{}, err
	}
	id := &Identity{User: info.user, Domain: info.domain, SID: info.sid, Groups: info.groups}
	if strings.EqualFold(info.domain, domain) {
		id.Groups = withLocalGroups(id.Groups, info.domainSID)
	}
	return id, info.key, nil
}

// others reads the extra SIDs and the resource groups.
func (r *ndrReader) others(out *logonInfo, flags uint32, extra, resourceSID, resource bool) {
	if extra {
		present := make([]bool, r.count(8))
		for i := range present {
			present[i] = r.u32() != 0
			r.u32() // attributes
		}
		for _, ok := range present {
			if !ok {
				continue
			}
			if sid := r.sid(); flags&logonExtraSIDs != 0 {
				out.groups = append(out.groups, sid)
			}
		}
	}
	domain := ""
	if resourceSID {
		domain = r.sid()
	}
	if resource {
		if list := r.groups(domain); flags&logonResourceGroups != 0 && domain != "" {
			out.groups = append(out.groups, list...)
		}
	}
}

// unicode reads the fixed part of an RPC_UNICODE_STRING and reports whether characters follow
// later.
func (r *ndrReader) unicode() bool {
	r.take(0, 4)
	r.take(2*2, 2) // lengths
	return r.u32() != 0
}
