package fileserver

import (
	"bytes"
	"context"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"clusd/internal/workload/tool"
	"clusd/resmon/types"
)

// permissions is the File Share property that controls access: a security descriptor, as on
// Windows. Administrators may also set it on the server from Windows. Samba stores it in a
// node-local database, and deletes it with the share.
const permissions = "Security Descriptor"

// access tracks the permissions of a share.
type access struct {
	mu        sync.Mutex // guards what follows, and is held while Samba's database is read
	known     []byte     // the property's current or pending value
	database  string
	looked    time.Time // last seen modification time of the database
	following bool      // the share is online and not stopping
	trouble   string
}

// follow starts tracking the permissions.
func (s *share) follow() {
	s.access.mu.Lock()
	defer s.access.mu.Unlock()
	s.access.following = true
}

// publishPermissions copies permissions that an administrator has changed on the server into the resource, so
// that they follow it to other nodes.
func (s *share) publishPermissions(ctx context.Context, last bool) {
	a := &s.access
	a.mu.Lock()
	defer a.mu.Unlock()
	if !a.following && !last {
		return
	}
	a.following = !last
	trouble := ""
	if err := s.take(ctx, last); err != nil {
		trouble = "permissions that are set at the server are not kept: " + err.Error()
	}
	var t types.Trouble
	if trouble != "" {
		t = types.Trouble{Kind: types.InDanger, Text: trouble, Advice: "remove the cause before the share moves, or set its permissions again afterwards"}
	}
	types.SetTrouble(s.env, "permissions", t)
	if trouble != a.trouble {
		a.trouble = trouble
		s.env.Status(trouble, 0)
	}
}

// take publishes changed permissions. access.mu is held.
func (s *share) take(ctx context.Context, always bool) error {
	a := &s.access
	if err := s.locate(ctx); err != nil {
		return err
	}
	d, err := os.Stat(a.database)
	switch {
	case errors.Is(err, fs.ErrNotExist): // the server is gone
		return nil
	case err != nil:
		return err
	case d.ModTime().Equal(a.looked) && !always:
		return nil
	}
	now, err := s.stored(ctx)
	if err != nil {
		return err
	}
	a.looked = d.ModTime()
	if !bytes.Equal(now, a.known) {
		a.known = now
		s.env.Publish(types.Properties{permissions: now})
	}
	return nil
}

// restore writes the resource's permissions to the server.
func (s *share) restore(ctx context.Context) error {
	a := &s.access
	a.mu.Lock()
	defer a.mu.Unlock()
	if len(a.known) == 0 {
		return nil
	}
	// Otherwise a change back to the last published value would be missed.
	s.env.Publish(types.Properties{permissions: a.known})
	if err := s.locate(ctx); err != nil {
		return err
	}
	out, err := tool.Run(ctx, s.env, "tdbtool", a.database, "store", escaped(s.record()), escaped(a.known))
	if err != nil {
		return err
	}
	now, err := s.stored(ctx)
	if err == nil && !bytes.Equal(now, a.known) { // tdbtool always exits with 0
		err = fmt.Errorf("property %s: Samba's database did not store it: %s", permissions, out)
	}
	return err
}

// keepPermissions publishes the permissions for the last time, if the share is still defined.
func (s *share) keepPermissions(ctx context.Context) {
	s.access.mu.Lock()
	following := s.access.following
	s.access.mu.Unlock()
	if following {
		s.publishPermissions(ctx, true)
	}
}

// database returns the path of the server's database of permissions.
func (s *share) database(ctx context.Context) (string, error) {
	s.access.mu.Lock()
	defer s.access.mu.Unlock()
	err := s.locate(ctx)
	if err == nil && s.access.database == "" {
		err = errors.New("testparm names no state directory")
	}
	return s.access.database, err
}

// locate finds the server's database, once. access.mu is held.
func (s *share) locate(ctx context.Context) error {
	const name = "share_info.tdb"
	config := s.config()
	switch {
	case s.access.database != "":
	case config != ownConfig:
		s.access.database = filepath.Join(filepath.Dir(config), "state", name)
	default:
		out, err := tool.Run(ctx, s.env, "testparm", "--suppress-prompt", "--parameter-name=state directory", config)
		if err != nil {
			return err
		}
		for line := range strings.Lines(out) { // the output may contain warnings
			if filepath.IsAbs(line) {
				s.access.database = filepath.Join(strings.TrimSpace(line), name)
			}
		}
	}
	return nil
}

// record returns the key of the share's record in the database.
func (s *share) record() []byte { return []byte("SECDESC/" + strings.ToLower(s.name()) + "\x00") }

// stored returns the permissions in the database, which may be empty.
func (s *share) stored(ctx context.Context) ([]byte, error) {
	out, err := tool.Run(ctx, s.env, "tdbtool", s.access.database, "show", escaped(s.record()))
	if err != nil {
		return nil, err
	}
	return parseRecord(out)
}

// escaped encodes bytes as a tdbtool argument.
func escaped(b []byte) string {
	var text strings.Builder
	for _, c := range b {
		fmt.Fprintf(&text, `\%02X`, c)
	}
	return text.String()
}

// parseRecord parses tdbtool's dump of a record: a line "data 20 bytes", and then lines such as
// "[010] 04 00 ... 14 00  .......".
func parseRecord(out string) ([]byte, error) {
	const columns = 49 // 16 bytes, with a gap in the middle
	b := []byte{}
	if strings.Contains(out, "fetch failed") {
		return b, nil
	}
	size := -1
	for line := range strings.Lines(out) {
		if _, err := fmt.Sscanf(line, "data %d bytes", &size); err == nil || size < 0 {
			continue
		}
		_, text, _ := strings.Cut(line, "] ")
		part, err := hex.DecodeString(strings.Join(strings.Fields(text[:min(len(text), columns)]), ""))
		if err != nil {
			return nil, fmt.Errorf("tdbtool: %w in %q", err, line)
		}
		b = append(b, part...)
	}
	if len(b) != size {
		return nil, fmt.Errorf("tdbtool shows %d of %d bytes: %.200s", len(b), size, out)
	}
	return b, nil
}

// isDescriptor reports whether Samba can parse a security descriptor ([MS-DTYP] 2.4.6). If it
// cannot, Samba grants access to everyone.
func isDescriptor(b []byte) bool {
	const header, selfRelative = 20, 0x8000
	le := binary.LittleEndian
	if len(b) < header || b[0] != 1 || le.Uint16(b[2:])&selfRelative == 0 {
		return false
	}
	for i, fits := range []func([]byte) bool{isSID, isSID, isACL, isACL} { // owner, group, SACL, DACL
		at := uint64(le.Uint32(b[4+4*i:])) // 0: none
		if at != 0 && !fits(b[min(at, uint64(len(b))):]) {
			return false
		}
	}
	return true
}

func isSID(b []byte) bool { return len(b) >= 8 && b[0] == 1 && b[1] <= 15 && len(b) >= 8+4*int(b[1]) }

func isACL(b []byte) bool {
	const header, entryHeader = 8, 8
	size := func(b []byte) int { return int(binary.LittleEndian.Uint16(b[2:])) }
	if len(b) < header || size(b) < header || size(b) > len(b) {
		return false
	}
	entries := b[header:size(b)]
	for range binary.LittleEndian.Uint16(b[4:]) {
		if len(entries) < entryHeader || size(entries) < entryHeader || size(entries) > len(entries) || !isSID(entries[entryHeader:size(entries)]) {
			return false
		}
		entries = entries[size(entries):]
	}
	return true
}
