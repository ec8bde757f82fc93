package auth

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"time"
)

const maxKeytab = 4 << 20

// KeytabEntry describes one key of a keytab. The key itself is not exported.
type KeytabEntry struct {
	Parts   []string // of the principal, as in the file
	Realm   string
	Version uint32 // kvno
	EType   int32
	Stamp   time.Time

	key krbKey
}

// Principal returns the name in its usual form: host/node1@EXAMPLE.COM.
func (e *KeytabEntry) Principal() string { return strings.Join(e.Parts, "/") + "@" + e.Realm }

// MachineAccount reports whether the entry names an Active Directory machine account ("CLUS1$").
// The keys of such an account are valid for all its service names.
func (e *KeytabEntry) MachineAccount() bool {
	return len(e.Parts) == 1 && strings.HasSuffix(e.Parts[0], "$")
}

// ETypeName returns the name of the encryption type, or its number.
func (e *KeytabEntry) ETypeName() string { return etypeName(e.EType) }

// Supported reports whether the acceptor can decrypt tickets of the entry's encryption type.
func (e *KeytabEntry) Supported() bool { return etypeNames[e.EType] != "" }

// RFC8009 reports whether the entry is an AES key with SHA-2. These are not supported, and a KDC
// that creates them usually prefers them.
func (e *KeytabEntry) RFC8009() bool { return e.EType == etypeAES128SHA2 || e.EType == etypeAES256SHA2 }

// KeyAdvice says how to give a principal keys that the acceptor supports.
const KeyAdvice = "give the principal only AES keys with SHA-1 (MIT: ktadd -e aes256-cts-hmac-sha1-96:normal,aes128-cts-hmac-sha1-96:normal)"

// NTHash returns the key of an rc4-hmac entry, which is the NT hash of the account's password.
func (e *KeytabEntry) NTHash() (hash [16]byte, ok bool) {
	if e.EType != etypeRC4 || len(e.key.value) != len(hash) {
		return hash, false
	}
	return [16]byte(e.key.value), true
}

// Keytab is a file of service keys in the format of MIT, Heimdal and Samba. It is safe for
// concurrent use. Every logon uses the current contents of the file. While a changed file is
// invalid, the last valid contents stay in effect.
type Keytab struct{ watchedFile[[]KeytabEntry] }

// OpenKeytab opens a keytab file, which need not exist yet. It returns an error if the file exists
// but is invalid. The error is only for the log: the Keytab is still usable, and has no keys until
// the file becomes valid.
func OpenKeytab(path string) (*Keytab, error) {
	k := &Keytab{watchedFile[[]KeytabEntry]{path: path, load: loadKeytab}}
	first, err := k.read()
	k.now.Store(first)
	return k, err
}

// Entries returns the current entries in file order. The caller must not modify them.
func (k *Keytab) Entries() []KeytabEntry { return k.current() }

func loadKeytab(path string) ([]KeytabEntry, fileStamp, error) {
	data, stamp, err := readPrivate("keytab", path, maxKeytab)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, stamp, nil
	}
	if err != nil {
		return nil, stamp, err
	}
	entries, err := parseKeytab(data)
	if err != nil {
		return nil, stamp, fmt.Errorf("keytab %s: %w", path, err)
	}
	return entries, stamp, nil
}

var errKeytabShort = errors.New("damaged: an entry is truncated")

// keytabReader reads the big-endian fields of an entry. After a short read, all fields read as
// zero.
type keytabReader struct {
	b   []byte
	bad bool
}

func (r *keytabReader) take(n int) []byte {
	if r.bad || n > len(r.b) {
		r.bad = true
		return make([]byte, min(n, 4))
	}
	out := r.b[:n]
	r.b = r.b[n:]
	return out
}

func (r *keytabReader) u16() uint16 { return binary.BigEndian.Uint16(r.take(2)) }
func (r *keytabReader) u32() uint32 { return binary.BigEndian.Uint32(r.take(4)) }

func (r *keytabReader) counted() []byte {
	n := int(r.u16())
	if r.bad || n > len(r.b) {
		r.bad = true
		return nil
	}
	return r.take(n)
}

// parseKeytab parses a keytab of version 0x502, the only version in use for decades.
func parseKeytab(data []byte) ([]KeytabEntry, error) {
	if len(data) < 2 || data[0] != 5 || data[1] != 2 {
		return nil, errors.New("not a keytab of version 0x502")
	}
	file := keytabReader{b: data[2:]}
	var entries []KeytabEntry
	for len(file.b) >= 4 {
		size := int32(file.u32()) //nolint:gosec // negative sizes are holes
		switch {
		case size == 0:
			return entries, nil
		case size < 0:
			if file.take(int(-int64(size))); file.bad {
				return nil, errKeytabShort
			}
			continue
		case int(size) > len(file.b):
			return nil, errKeytabShort
		}
		e, err := parseKeytabEntry(file.take(int(size)))
		if err != nil {
			return nil, err
		}
		entries = append(entries, e)
	}
	return entries, nil
}

func parseKeytabEntry(b []byte) (e KeytabEntry, err error) {
	r := keytabReader{b: b}
	count := int(r.u16())
	e.Realm = string(r.counted())
	for range min(count, maxNameParts) {
		e.Parts = append(e.Parts, string(r.counted()))
	}
	r.u32() // name type
	e.Stamp = time.Unix(int64(r.u32()), 0)
	e.Version = uint32(r.take(1)[0])
	e.EType = int32(r.u16())
	e.key = krbKey{etype: e.EType, value: slices.Clone(r.counted())}
	if r.bad || count > maxNameParts {
		return e, errKeytabShort
	}
	if len(r.b) >= 4 { // a non-zero 32-bit version overrides the 8-bit one
		if v := r.u32(); v != 0 {
			e.Version = v
		}
	}
	return e, nil
}

// find returns the keys that may decrypt a ticket, and the error to report if none does. A key must
// match the ticket's realm (ignoring case), encryption type and key version.
//
// Keys of the ticket's service and of machine accounts come first. Keys of other services that
// serves allows follow: an account has one key for all its names, and Windows' ktpass writes only
// one name, possibly into a keytab that also holds the machine's keys.
func (k *Keytab) find(r *apRequest, serves func(parts []string) bool) (keys []krbKey, wrong error) {
	if etypeNames[r.ticket.etype] == "" {
		return nil, fmt.Errorf("it is encrypted with %s, which is not supported: %s", etypeName(r.ticket.etype), KeyAdvice)
	}
	var others []krbKey
	named, typed, old := false, false, true
	for _, e := range k.Entries() {
		own := e.MachineAccount() || slices.EqualFunc(e.Parts, r.server.parts, strings.EqualFold)
		if !strings.EqualFold(e.Realm, r.realm) || !own && !serves(e.Parts) {
			continue
		}
		named = named || own
		if e.EType != r.ticket.etype {
			continue
		}
		// Some tools store only the low 8 bits of the version.
		fits := r.ticket.kvno == 0 || r.ticket.kvno == e.Version || r.ticket.kvno&0xff == e.Version
		switch {
		case !own && fits:
			others = append(others, e.key)
		case own && fits:
			keys = append(keys, e.key)
		case own:
			typed, old = true, old && r.ticket.kvno < e.Version
		}
	}
	fitting := len(keys) > 0
	keys = append(keys, others...)
	switch {
	case fitting:
		return keys, errors.New("it was encrypted with another key than the keytab has: export the keytab again")
	case typed && old:
		return keys, fmt.Errorf("it is older than the last change of the password: the client needs a new ticket (klist purge, or kinit), or the keytab needs "+
			"the key of version %d of %s@%s beside the new one", r.ticket.kvno, r.server, r.realm)
	case typed:
		return keys, fmt.Errorf("the keytab has no key of version %d of %s@%s: export the keytab again", r.ticket.kvno, r.server, r.realm)
	case named:
		return keys, fmt.Errorf("the keytab has no key of %s for %s@%s", etypeName(r.ticket.etype), r.server, r.realm)
	}
	return keys, fmt.Errorf("the keytab has no key for %s@%s", r.server, r.realm)
}
