// Package rawrpc is a minimal ClusAPI client that stays with one node. Unlike opnums/client it
// never reconnects or repeats a call, so a test knows which node received each call and whether it
// answered.
package rawrpc

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"slices"
	"time"
	"unicode/utf16"

	"github.com/oiweiwei/go-msrpc/midl/uuid"

	"clusd/msrpc"
	"clusd/msrpc/auth"
	"clusd/msrpc/ndr"
	"clusd/opnums/win32"
	"clusd/opnums/wire"
)

// Constants of the registry ([MS-CMRP] 3.1.4.2.29, 3.1.4.2.33).
const (
	KeyAllAccess = 0x000f003f // KEY_ALL_ACCESS
	TypeBinary   = 3          // REG_BINARY
)

// MaxValue is the size in bytes of the largest value that QueryValue can read.
const MaxValue = 2048

// Session is a sealed connection to one node. It is not safe for concurrent use.
type Session struct {
	Root wire.HKey // handle of the root key

	rpc     *msrpc.Client
	keys    map[string]wire.HKey // open handles by path
	stub    []byte
	broken  bool
	timeout time.Duration // of each call
}

// Open logs on over conn and opens the root key, which only an active node allows. It closes conn
// if that fails.
func Open(conn net.Conn, user, password string, timeout time.Duration) (*Session, error) {
	s := &Session{rpc: msrpc.NewClient(conn), keys: map[string]wire.HKey{}, timeout: timeout}
	if err := s.open(user, password); err != nil {
		s.Close()
		return nil, err
	}
	return s, nil
}

// Broken reports whether a call has failed in a way that a new session might avoid.
func (s *Session) Broken() bool { return s.broken }

func (s *Session) open(user, password string) error {
	if err := s.rpc.Conn().SetDeadline(time.Now().Add(s.timeout)); err != nil {
		return err
	}
	clusapi := msrpc.SyntaxID{ID: *uuid.MustParse("b97db8b2-4c63-11cf-bff6-08002be23f2f"), Major: 3}
	results, err := s.rpc.Bind(&msrpc.Bind{
		Contexts: []msrpc.Context{{Abstract: clusapi, Transfer: []msrpc.SyntaxID{msrpc.SyntaxNDR}}},
		Auth:     auth.NewNTLMClient(user, "", password),
		AuthType: auth.TypeNTLM,
		Level:    auth.LevelPrivacy,
	})
	if err == nil && (len(results) != 1 || results[0].Result != 0) {
		err = fmt.Errorf("unexpected bind results %+v", results)
	}
	if err != nil {
		return err
	}
	var out wire.GetRootKeyOut
	err = s.Call(28, &wire.GetRootKeyIn{DesiredAccess: KeyAllAccess}, &out, &out.Status)
	s.Root = out.Key
	return err
}

// Close closes the connection.
func (s *Session) Close() { _ = s.rpc.Close() }

// Call makes one call; result points to the status field of out. It returns a win32.Status if the
// node answered with an error, and another error if there was no answer.
func (s *Session) Call(opnum uint16, in, out any, result *uint32) (err error) {
	defer func() {
		code := win32.Status(0)
		answered := errors.As(err, &code) && slices.Contains([]win32.Status{win32.ErrFileNotFound, win32.ErrDiskFull, win32.ErrMoreData, win32.ErrNoMoreItems, win32.ErrIOPending}, code)
		s.broken = s.broken || err != nil && !answered
	}()
	v3 := ndr.Format{Version: 3}
	if s.stub, err = ndr.Append(s.stub[:0], v3, in); err != nil {
		return err
	}
	if err = s.rpc.Conn().SetDeadline(time.Now().Add(s.timeout)); err != nil {
		return err
	}
	answer, err := s.rpc.Call(0, opnum, s.stub)
	if err != nil {
		return fmt.Errorf("opnum %d: %w", opnum, err)
	}
	if _, err := ndr.Decode(answer, v3, out); err != nil {
		return fmt.Errorf("opnum %d: %w", opnum, err)
	}
	if *result != 0 {
		return fmt.Errorf("opnum %d: %w", opnum, win32.Status(*result))
	}
	return nil
}

// Key returns a cached handle of a key, and opens it on first use. The empty path is the root.
func (s *Session) Key(path string) (wire.HKey, error) {
	if path == "" {
		return s.Root, nil
	}
	if h, ok := s.keys[path]; ok {
		return h, nil
	}
	h, err := s.OpenKey(path)
	if err == nil {
		s.keys[path] = h
	}
	return h, err
}

// OpenKey opens a key below the root.
func (s *Session) OpenKey(path string) (wire.HKey, error) {
	var out wire.OpenKeyOut
	err := s.Call(30, &wire.OpenKeyIn{Key: s.Root, SubKey: path, DesiredAccess: KeyAllAccess}, &out, &out.Status)
	return out.Key, err
}

// CloseKey closes a handle that OpenKey returned.
func (s *Session) CloseKey(h wire.HKey) error {
	var out wire.CloseKeyOut
	return s.Call(37, &wire.CloseKeyIn{Key: h}, &out, &out.Status)
}

// CreateKey creates or opens a key, and reports whether it existed. If closing the handle fails,
// the next call fails too.
func (s *Session) CreateKey(path string) (existed bool, err error) {
	var out wire.CreateKeyOut
	in := &wire.CreateKeyIn{Key: s.Root, SubKey: path, DesiredAccess: KeyAllAccess}
	if err := s.Call(29, in, &out, &out.Status); err != nil {
		return false, err
	}
	const opened = 2
	_ = s.CloseKey(out.Key)
	return out.Disposition == opened, nil
}

// DeleteKey deletes a key.
func (s *Session) DeleteKey(path string) error {
	var out wire.DeleteKeyOut
	return s.Call(35, &wire.DeleteKeyIn{Key: s.Root, SubKey: path}, &out, &out.Status)
}

// SetValue sets a REG_BINARY value.
func (s *Session) SetValue(key, name string, data []byte) error {
	h, err := s.Key(key)
	if err != nil {
		return err
	}
	var out wire.SetValueOut
	in := &wire.SetValueIn{Key: h, ValueName: name, Type: TypeBinary, Data: data, DataSize: uint32(len(data))}
	return s.Call(32, in, &out, &out.Status)
}

// SetNumber sets a REG_DWORD value.
func (s *Session) SetNumber(key wire.HKey, name string, value uint32) error {
	const number = 4
	var out wire.SetValueOut
	data := binary.LittleEndian.AppendUint32(nil, value)
	return s.Call(32, &wire.SetValueIn{Key: key, ValueName: name, Type: number, Data: data, DataSize: uint32(len(data))}, &out, &out.Status)
}

// QueryValue reads a value of at most MaxValue bytes.
func (s *Session) QueryValue(key, name string) ([]byte, error) {
	h, err := s.Key(key)
	if err != nil {
		return nil, err
	}
	var out wire.QueryValueOut
	in := &wire.QueryValueIn{Key: h, ValueName: name, DataSize: MaxValue}
	if err := s.Call(34, in, &out, &out.Status); err != nil {
		return nil, err
	}
	if out.Required > uint32(len(out.Data)) {
		return nil, fmt.Errorf("opnum 34: got %d of %d bytes", len(out.Data), out.Required)
	}
	return out.Data[:out.Required], nil
}

// DeleteValue deletes a value.
func (s *Session) DeleteValue(key, name string) error {
	h, err := s.Key(key)
	if err != nil {
		return err
	}
	var out wire.DeleteValueOut
	return s.Call(33, &wire.DeleteValueIn{Key: h, ValueName: name}, &out, &out.Status)
}

// Commands of batches ([MS-CMRP] 2.2.2.8).
const (
	BatchSet       = 1
	BatchDelete    = 4
	batchRead      = 8
	batchReadError = 9
)

// BatchCommand is one command of a batch ([MS-CMRP] 2.2.3.17.1).
type BatchCommand struct {
	Command uint32
	Type    uint32 // type of the value, or the status in an error result
	Name    string
	Data    []byte
}

func appendBatch(commands []BatchCommand) []byte {
	le := binary.LittleEndian
	b := le.AppendUint32(nil, 1) // version
	for _, c := range commands {
		name := append(utf16.Encode([]rune(c.Name)), 0)
		b = le.AppendUint32(le.AppendUint32(b, c.Command), c.Type)
		b = le.AppendUint32(b, uint32(2*len(name)))
		for _, u := range name {
			b = le.AppendUint16(b, u)
		}
		b = append(le.AppendUint32(b, uint32(len(c.Data))), c.Data...)
		b = append(b, make([]byte, len(c.Data)&1)...)
	}
	return b
}

var errBatch = errors.New("malformed batch in an answer")

// parseBatch parses the result of a read batch. It omits the names.
func parseBatch(b []byte) ([]BatchCommand, error) {
	le := binary.LittleEndian
	if len(b) < 4 || le.Uint32(b) != 1 {
		return nil, errBatch
	}
	var commands []BatchCommand
	for b = b[4:]; len(b) > 0; {
		if len(b) < 12 {
			return nil, errBatch
		}
		c := BatchCommand{Command: le.Uint32(b), Type: le.Uint32(b[4:])}
		name := int(le.Uint32(b[8:]))
		if b = b[12:]; name < 0 || name+4 > len(b) {
			return nil, errBatch
		}
		size := int(le.Uint32(b[name:]))
		if b = b[name+4:]; size < 0 || size > len(b) {
			return nil, errBatch
		}
		c.Data, b = b[:size:size], b[size:]
		b = b[min(size&1, len(b)):]
		commands = append(commands, c)
	}
	return commands, nil
}

// ExecuteBatch applies commands to a key atomically.
func (s *Session) ExecuteBatch(key string, commands []BatchCommand) error {
	h, err := s.Key(key)
	if err != nil {
		return err
	}
	data := appendBatch(commands)
	var out wire.ExecuteBatchOut
	return s.Call(113, &wire.ExecuteBatchIn{Key: h, Data: data, DataSize: uint32(len(data))}, &out, &out.Status)
}

// ReadBatch reads values of a key atomically. A missing value is nil.
func (s *Session) ReadBatch(key string, names []string) ([][]byte, error) {
	h, err := s.Key(key)
	if err != nil {
		return nil, err
	}
	var commands []BatchCommand
	for _, name := range names {
		commands = append(commands, BatchCommand{Command: batchRead, Name: name})
	}
	data := appendBatch(commands)
	var out wire.ExecuteReadBatchOut
	in := &wire.ExecuteReadBatchIn{Key: h, InData: data, InDataSize: uint32(len(data))}
	if err = s.Call(145, in, &out, &out.Status); err != nil {
		return nil, err
	}
	results, err := parseBatch(out.OutData)
	if err != nil || len(results) != len(names) {
		return nil, fmt.Errorf("%d results for %d values: %w", len(results), len(names), err)
	}
	values := make([][]byte, len(names))
	for i, r := range results {
		switch {
		case r.Command == batchRead:
			values[i] = r.Data
		case r.Command != batchReadError || win32.Status(r.Type) != win32.ErrFileNotFound:
			return nil, fmt.Errorf("read batch returned command %d: %w", r.Command, win32.Status(r.Type))
		}
	}
	return values, nil
}

// EnumKey returns the subkey at an index.
func (s *Session) EnumKey(h wire.HKey, index uint32) (name string, changed wire.FileTime, err error) {
	var out wire.EnumKeyOut
	err = s.Call(31, &wire.EnumKeyIn{Key: h, Index: index}, &out, &out.Status)
	return out.KeyName, out.LastWriteTime, err
}

// EnumValue returns the value at an index.
func (s *Session) EnumValue(h wire.HKey, index uint32) (name string, typ uint32, data []byte, err error) {
	const maxBytes = 1 << 20
	var out wire.EnumValueOut
	err = s.Call(36, &wire.EnumValueIn{Key: h, Index: index, DataSize: maxBytes}, &out, &out.Status)
	return out.ValueName, out.Type, out.Data, err
}
