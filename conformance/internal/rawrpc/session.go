package faults

import (
	"context"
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
	"clusd/opnums/wire"
)

const (
	user     = "faults"
	password = "Faults-1-Faults"

	// How long a client waits for a node that is paused or cut off. The patient one is still
	// there when a pause ends: what it is told then must be no old truth.
	patient   = 6 * time.Second
	impatient = 500 * time.Millisecond

	allAccess = 0x000f003f // KEY_ALL_ACCESS
	binaryReg = 3          // REG_BINARY
)

// status is the Win32 code that a method answered with.
type status uint32

func (s status) Error() string { return fmt.Sprintf("status %d", uint32(s)) }

const (
	fileNotFound  status = 2
	sharingPaused status = 70
	diskFull      status = 112
	busy          status = 170
	moreData      status = 234
	noMoreItems   status = 259
	nodeDown      status = 5050
	nodeNotReady  status = 5072
	shuttingDown  status = 5073
)

// dialer connects to an address of the cluster.
type dialer func(ctx context.Context, addr string) (net.Conn, error)

// session is a sealed connection to one node, with handles of keys. It serves one goroutine.
// After an error that is no status it is of no use any more.
type session struct {
	rpc  *msrpc.Client
	root wire.HKey
	keys map[string]wire.HKey // by path
	stub []byte
	lost bool // a call failed in a way in which one of another session may not

	timeout time.Duration // of each call
}

// connect logs on to a node and opens the root key, which only an active node lets it do.
func connect(ctx context.Context, n *node, timeout time.Duration) (*session, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	conn, err := n.dial(ctx, n.rpc())
	if err != nil {
		return nil, err
	}
	s := &session{rpc: msrpc.NewClient(conn), keys: map[string]wire.HKey{}, timeout: timeout}
	if err := s.open(); err != nil {
		s.close()
		return nil, err
	}
	return s, nil
}

func (s *session) open() error {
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
		err = fmt.Errorf("bind answered by %+v", results)
	}
	if err != nil {
		return err
	}
	var out wire.GetRootKeyOut
	err = s.call(28, &wire.GetRootKeyIn{DesiredAccess: allAccess}, &out, &out.Status)
	s.root = out.Key
	return err
}

// close ends the connection; what the server had to say it has said.
func (s *session) close() { _ = s.rpc.Close() }

// call makes one call. Its error is the status in the answer, if that is not 0, or
// something else when there was no answer.
func (s *session) call(opnum uint16, in, out any, result *uint32) (err error) {
	defer func() {
		code := status(0)
		answered := errors.As(err, &code) && slices.Contains([]status{fileNotFound, diskFull, moreData, noMoreItems, ioPending}, code)
		s.lost = s.lost || err != nil && !answered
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
		return fmt.Errorf("opnum %d: %w", opnum, status(*result))
	}
	return nil
}

// key gives a handle of a key, which it opens the first time. "" is the root.
func (s *session) key(path string) (wire.HKey, error) {
	if path == "" {
		return s.root, nil
	}
	if h, ok := s.keys[path]; ok {
		return h, nil
	}
	h, err := s.openKey(path)
	if err == nil {
		s.keys[path] = h
	}
	return h, err
}

func (s *session) openKey(path string) (wire.HKey, error) {
	var out wire.OpenKeyOut
	err := s.call(30, &wire.OpenKeyIn{Key: s.root, SubKey: path, DesiredAccess: allAccess}, &out, &out.Status)
	return out.Key, err
}

func (s *session) closeKey(h wire.HKey) error {
	var out wire.CloseKeyOut
	return s.call(37, &wire.CloseKeyIn{Key: h}, &out, &out.Status)
}

// createKey makes or opens a key, and tells whether it was there. Whether the handle could be
// closed the next call will tell.
func (s *session) createKey(path string) (existed bool, err error) {
	var out wire.CreateKeyOut
	in := &wire.CreateKeyIn{Key: s.root, SubKey: path, DesiredAccess: allAccess}
	if err := s.call(29, in, &out, &out.Status); err != nil {
		return false, err
	}
	const opened = 2
	_ = s.closeKey(out.Key)
	return out.Disposition == opened, nil
}

func (s *session) deleteKey(path string) error {
	var out wire.DeleteKeyOut
	return s.call(35, &wire.DeleteKeyIn{Key: s.root, SubKey: path}, &out, &out.Status)
}

func (s *session) setValue(key, name string, data []byte) error {
	h, err := s.key(key)
	if err != nil {
		return err
	}
	var out wire.SetValueOut
	in := &wire.SetValueIn{Key: h, ValueName: name, Type: binaryReg, Data: data, DataSize: uint32(len(data))}
	return s.call(32, in, &out, &out.Status)
}

// setNumber sets a REG_DWORD.
func (s *session) setNumber(key wire.HKey, name string, value uint32) error {
	const number = 4
	var out wire.SetValueOut
	data := binary.LittleEndian.AppendUint32(nil, value)
	return s.call(32, &wire.SetValueIn{Key: key, ValueName: name, Type: number, Data: data, DataSize: uint32(len(data))}, &out, &out.Status)
}

func (s *session) queryValue(key, name string) ([]byte, error) {
	h, err := s.key(key)
	if err != nil {
		return nil, err
	}
	var out wire.QueryValueOut
	in := &wire.QueryValueIn{Key: h, ValueName: name, DataSize: maxValue}
	if err := s.call(34, in, &out, &out.Status); err != nil {
		return nil, err
	}
	if out.Required > uint32(len(out.Data)) {
		return nil, fmt.Errorf("opnum 34: %d octets of %d", len(out.Data), out.Required)
	}
	return out.Data[:out.Required], nil
}

func (s *session) deleteValue(key, name string) error {
	h, err := s.key(key)
	if err != nil {
		return err
	}
	var out wire.DeleteValueOut
	return s.call(33, &wire.DeleteValueIn{Key: h, ValueName: name}, &out, &out.Status)
}

// Commands of batches ([MS-CMRP] 2.2.2.8).
const (
	batchSet       = 1
	batchDelete    = 4
	batchRead      = 8
	batchReadError = 9
)

// batchCommand is one command of a batch ([MS-CMRP] 2.2.3.17.1).
type batchCommand struct {
	command uint32
	typ     uint32 // of the value; in a result that is an error: the status
	name    string
	data    []byte
}

func appendBatch(commands []batchCommand) []byte {
	le := binary.LittleEndian
	b := le.AppendUint32(nil, 1) // version
	for _, c := range commands {
		name := append(utf16.Encode([]rune(c.name)), 0)
		b = le.AppendUint32(le.AppendUint32(b, c.command), c.typ)
		b = le.AppendUint32(b, uint32(2*len(name)))
		for _, u := range name {
			b = le.AppendUint16(b, u)
		}
		b = append(le.AppendUint32(b, uint32(len(c.data))), c.data...)
		b = append(b, make([]byte, len(c.data)&1)...)
	}
	return b
}

var errBatch = errors.New("malformed batch in an answer")

// parseBatch reads the result of a read batch; names are left out.
func parseBatch(b []byte) ([]batchCommand, error) {
	le := binary.LittleEndian
	if len(b) < 4 || le.Uint32(b) != 1 {
		return nil, errBatch
	}
	var commands []batchCommand
	for b = b[4:]; len(b) > 0; {
		if len(b) < 12 {
			return nil, errBatch
		}
		c := batchCommand{command: le.Uint32(b), typ: le.Uint32(b[4:])}
		name := int(le.Uint32(b[8:]))
		if b = b[12:]; name < 0 || name+4 > len(b) {
			return nil, errBatch
		}
		size := int(le.Uint32(b[name:]))
		if b = b[name+4:]; size < 0 || size > len(b) {
			return nil, errBatch
		}
		c.data, b = b[:size:size], b[size:]
		b = b[min(size&1, len(b)):]
		commands = append(commands, c)
	}
	return commands, nil
}

func (s *session) executeBatch(key string, commands []batchCommand) error {
	h, err := s.key(key)
	if err != nil {
		return err
	}
	data := appendBatch(commands)
	var out wire.ExecuteBatchOut
	return s.call(113, &wire.ExecuteBatchIn{Key: h, Data: data, DataSize: uint32(len(data))}, &out, &out.Status)
}

// readBatch reads values of a key at one moment; nil for one that is not there.
func (s *session) readBatch(key string, names []string) ([][]byte, error) {
	h, err := s.key(key)
	if err != nil {
		return nil, err
	}
	var commands []batchCommand
	for _, name := range names {
		commands = append(commands, batchCommand{command: batchRead, name: name})
	}
	data := appendBatch(commands)
	var out wire.ExecuteReadBatchOut
	in := &wire.ExecuteReadBatchIn{Key: h, InData: data, InDataSize: uint32(len(data))}
	if err = s.call(145, in, &out, &out.Status); err != nil {
		return nil, err
	}
	results, err := parseBatch(out.OutData)
	if err != nil || len(results) != len(names) {
		return nil, fmt.Errorf("%d results for %d values: %w", len(results), len(names), err)
	}
	values := make([][]byte, len(names))
	for i, r := range results {
		switch {
		case r.command == batchRead:
			values[i] = r.data
		case r.command != batchReadError || status(r.typ) != fileNotFound:
			return nil, fmt.Errorf("read batch answered by command %d: %w", r.command, status(r.typ))
		}
	}
	return values, nil
}

func (s *session) enumKey(h wire.HKey, index uint32) (name string, changed wire.FileTime, err error) {
	var out wire.EnumKeyOut
	err = s.call(31, &wire.EnumKeyIn{Key: h, Index: index}, &out, &out.Status)
	return out.KeyName, out.LastWriteTime, err
}

func (s *session) enumValue(h wire.HKey, index uint32) (name string, typ uint32, data []byte, err error) {
	const most = 1 << 20 // octets of a value
	var out wire.EnumValueOut
	err = s.call(36, &wire.EnumValueIn{Key: h, Index: index, DataSize: most}, &out, &out.Status)
	return out.ValueName, out.Type, out.Data, err
}
