package archive

import (
	"bytes"
	"encoding/binary"
	"errors"
)

// The layout of MemberSnapshot, as packages store and registry write it.
const (
	snapshotMagic = "CLUSDSN1"
	secretPrefix  = `ysecret\resource\` // begins the key of a resource's secret
	indexBytes    = 8                   // precede the data of a hidden record
)

var errBadSnapshot = errors.New("the member " + MemberSnapshot + " is malformed")

// Secrets returns the encrypted secrets of resources and clones. The keys have the form OWNER\NAME,
// in lower case. Only the cluster can decrypt the values.
func (a *Archive) Secrets() (map[string][]byte, error) { return secretsIn(a.Member(MemberSnapshot)) }

func secretsIn(snapshot []byte) (map[string][]byte, error) {
	rest, ok := bytes.CutPrefix(snapshot, []byte(snapshotMagic))
	next := func() (field []byte) {
		size, n := binary.Uvarint(rest)
		if ok = ok && n > 0 && size <= uint64(len(rest[n:])); ok {
			field, rest = rest[n:][:size], rest[n:][size:]
		}
		return field
	}
	next() // the header
	secrets := map[string][]byte{}
	for key := next(); len(key) > 0; key = next() {
		value := next()
		if name, found := bytes.CutPrefix(key, []byte(secretPrefix)); found && len(value) > indexBytes {
			secrets[string(name)] = value[indexBytes:]
		}
	}
	if !ok {
		return nil, errBadSnapshot
	}
	return secrets, nil
}
