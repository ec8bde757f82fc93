package opnums

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"

	"clusd/clusdb"
	"clusd/clusdb/sd"
	"clusd/opnums/notify"
	"clusd/opnums/property"
	"clusd/opnums/win32"
	"clusd/opnums/wire"
)

func batchOps() []op {
	return []op{
		do(113, "ExecuteBatch", change, executeBatch),
		do(145, "ExecuteReadBatch", scan, executeReadBatch),
		do(157, "ExecuteReadBatchEx", scan, executeReadBatchEx),
	}
}

// pointer is the current key of a batch. Names of keys are relative to the key of the request, not
// to the pointer: only that gives a meaning to a CREATE_KEY after a DELETE_KEY, which clears it.
type batchCursor struct {
	c              *call
	tx             *clusdb.Tx
	base           clusdb.KeyID
	id             clusdb.KeyID
	rights         sd.Mask
	noKey          error // why there is no current key: what commands about values answer
	firstBaseWrite int   // the first command that set a value of the key of the request, which may be deleted
}

// start points to the key of the request.
func (c *call) start(tx *clusdb.Tx) batchCursor {
	k := arg[key](c, 0)
	return batchCursor{c: c, tx: tx, base: k.id, id: k.id, rights: k.rights}
}

// move points to a key that exists.
func (p *batchCursor) move(id clusdb.KeyID) error {
	d, err := keyDescriptor(p.tx, id)
	if err != nil {
		return err
	}
	token, err := p.c.session.KeyToken()
	if err != nil {
		return err
	}
	p.id, p.rights, p.noKey = id, rightsOn(d, token), nil
	return nil
}

// executeBatch is ApiExecuteBatch ([MS-CMRP] 3.1.4.2.112). All commands happen, or none.
func executeBatch(c *call, in *wire.ExecuteBatchIn, out *wire.ExecuteBatchOut) error {
	commands, err := ParseBatch(in.Data)
	if err != nil {
		out.FailedCommand = int32(len(commands) + 1)
		return c.keep(err)
	}
	var p batchCursor
	note, err := c.noteBatch(arg[key](c, 0).id, commands)
	if err != nil {
		return err
	}
	err = c.update(func(tx *clusdb.Tx) error {
		p = c.start(tx)
		out.FailedCommand = 0
		for i := range commands {
			if cerr := p.execute(&commands[i], i+1); cerr != nil {
				out.FailedCommand = int32(i + 1)
				return fmt.Errorf("batch: command %d: %w", i+1, cerr)
			}
		}
		return note(tx)
	})
	if late := (*clusdb.OpError)(nil); errors.As(err, &late) {
		out.FailedCommand = int32(p.firstBaseWrite)
	}
	return c.keep(err)
}

func (p *batchCursor) execute(cmd *BatchCommand, number int) error {
	switch cmd.Type {
	case BatchCreateKey:
		id, _, err := p.c.create(p.tx, p.base, cmd.Name)
		if err != nil {
			return err
		}
		return p.move(id)
	case BatchDeleteKey:
		p.noKey = win32.ErrInvalidParameter
		return p.deleteKey(cmd.Name)
	case BatchSetValue, BatchDeleteValue:
		if err := p.may(sd.KeySetValue); err != nil {
			return err
		}
	case BatchControl:
		return nil
	case BatchExists, BatchNotExists, BatchEqual, BatchNotEqual, BatchGreater, BatchLess, BatchKeyExists, BatchKeyNotExists:
		return p.condition(cmd)
	case BatchValueDeleted, BatchReadKey, BatchReadValue, BatchReadError:
		return win32.ErrInvalidParameter
	default:
		return win32.ErrInvalidParameter
	}
	if cmd.Type == BatchDeleteValue { // whatever data it has
		err := p.c.session.PrepareValueWrite(p.tx, p.id, cmd.Name, nil)
		if err == nil {
			err = p.tx.DeleteValue(p.id, cmd.Name)
		}
		if errors.Is(err, clusdb.ErrNotFound) {
			return nil
		}
		return err
	}
	if !storable(cmd.ValueType, p.c.rpc.Format.Version) {
		return win32.ErrInvalidParameter
	}
	if err := p.c.session.PrepareValueWrite(p.tx, p.id, cmd.Name, cmd.Data); err != nil {
		return err
	}
	if p.id == p.base && p.firstBaseWrite == 0 {
		p.firstBaseWrite = number
	}
	return p.tx.SetValue(p.id, cmd.Name, clusdb.ValueType(cmd.ValueType), cmd.Data)
}

// may says whether there is a current key, and the caller has a right on it.
func (p *batchCursor) may(right sd.Mask) error {
	if p.noKey == nil && p.rights&right == 0 {
		return win32.ErrAccessDenied
	}
	return p.noKey
}

// condition lets a batch go on if what it says holds. What it reads is guarded, so it holds still when the changes happen. The specification
// does not say how a batch fails whose condition does not hold.
func (p *batchCursor) condition(cmd *BatchCommand) error {
	var v clusdb.Value
	var err error
	if cmd.Type == BatchKeyExists || cmd.Type == BatchKeyNotExists {
		_, err = p.tx.OpenKey(p.base, cmd.Name)
	} else if err = p.may(sd.KeyQueryValue); err == nil {
		v, err = p.tx.Value(p.id, cmd.Name)
	}
	there := err == nil
	if !there && !errors.Is(err, clusdb.ErrNotFound) {
		return err
	}
	var holds bool
	switch cmd.Type { //nolint:exhaustive // the others are no conditions
	case BatchExists, BatchKeyExists:
		holds = there
	case BatchNotExists, BatchKeyNotExists:
		holds = !there
	case BatchEqual:
		holds = there && bytes.Equal(v.Data, cmd.Data)
	case BatchNotEqual:
		holds = !there || !bytes.Equal(v.Data, cmd.Data)
	case BatchGreater, BatchLess:
		if there && (v.Type != clusdb.TypeDWord && v.Type != clusdb.TypeQWord || len(v.Data) != len(cmd.Data)) {
			return win32.ErrNotSupported // nothing says how other values are ordered
		}
		order := cmp.Compare(property.Number(v.Data), property.Number(cmd.Data))
		holds = there && (order > 0) == (cmd.Type == BatchGreater) && order != 0
	}
	if !holds {
		return win32.ErrTransactionalConflict
	}
	return nil
}

// deleteKey deletes a key with all that is below it, unlike ApiDeleteKey.
func (p *batchCursor) deleteKey(path string) error {
	if path == "" {
		return win32.ErrInvalidParameter
	}
	id, err := p.tx.OpenKey(p.base, path)
	if errors.Is(err, clusdb.ErrNotFound) {
		return nil
	}
	if err != nil {
		return err
	}
	if err := p.c.mayDeleteTree(p.tx, id); err != nil {
		return err
	}
	return p.tx.DeleteTree(p.base, path)
}

// mayDeleteTree checks the caller's right to delete a key and each one below it.
func (c *call) mayDeleteTree(tx *clusdb.Tx, id clusdb.KeyID) error {
	if err := c.demandKey(tx, id, sd.Delete); err != nil {
		return err
	}
	for k, err := range tx.SubKeys(id) {
		if err != nil {
			return err
		}
		if err := c.mayDeleteTree(tx, k.ID); err != nil {
			return err
		}
	}
	return nil
}

// maxBatchResult bounds the octets of a read batch's answer: a short request can ask for one large
// value again and again.
const maxBatchResult = 8 << 20

// executeReadBatch is ApiExecuteReadBatch ([MS-CMRP] 3.1.4.2.141).
func executeReadBatch(c *call, in *wire.ExecuteReadBatchIn, out *wire.ExecuteReadBatchOut) error {
	data, err := c.readBatch(in.InData)
	out.OutData, out.OutDataSize = data, uint32(len(data))
	return err
}

// executeReadBatchEx is ApiExecuteReadBatchEx ([MS-CMRP] 3.1.4.2.145). Every batch reads one
// snapshot, so all are isolated and the flag (2) that asks for it changes nothing.
func executeReadBatchEx(c *call, in *wire.ExecuteReadBatchExIn, out *wire.ExecuteReadBatchExOut) error {
	data, err := c.readBatch(in.InData)
	out.OutData, out.OutDataSize = data, uint32(len(data))
	return err
}

func (c *call) readBatch(in []byte) (out []byte, err error) {
	commands, err := ParseBatch(in)
	if err != nil {
		return nil, err
	}
	err = c.view(func(tx *clusdb.Tx) error {
		p := c.start(tx)
		out = AppendBatch(nil, nil)
		for i := range commands {
			result, rerr := p.read(&commands[i])
			if rerr != nil {
				return fmt.Errorf("read batch: command %d: %w", i+1, rerr)
			}
			if len(out)+len(result.Data) > maxBatchResult {
				return fmt.Errorf("read batch: result of over %d bytes: %w", maxBatchResult, win32.ErrNotEnoughMemory)
			}
			out = result.Append(out)
		}
		return nil
	})
	return out, err
}

// read executes one command. What cannot be read is a result too, with the status that ApiQueryValue would give. Clients take each error for that
// of a value, so that of a key that cannot be opened comes with its values.
func (p *batchCursor) read(cmd *BatchCommand) (BatchCommand, error) {
	result := BatchCommand{Type: cmd.Type, Name: cmd.Name}
	var err error
	switch cmd.Type {
	case BatchReadKey:
		err = p.readKey(cmd.Name)
	case BatchReadValue:
		err = p.readValue(&result)
	case BatchControl, BatchExists, BatchNotExists, BatchEqual, BatchNotEqual, BatchGreater, BatchLess, BatchKeyExists, BatchKeyNotExists:
		return result, win32.ErrNotSupported // nothing says what they do here
	case BatchSetValue, BatchCreateKey, BatchDeleteKey, BatchDeleteValue, BatchValueDeleted, BatchReadError:
		return result, win32.ErrInvalidParameter
	default:
		return result, win32.ErrInvalidParameter
	}
	code, known := statusOf(err)
	if !known {
		return result, err
	}
	if code != 0 && cmd.Type != BatchReadKey {
		result = BatchCommand{Type: BatchReadError, ValueType: uint32(code), Name: cmd.Name}
	}
	return result, nil
}

func (p *batchCursor) readKey(path string) error {
	id, err := p.tx.OpenKey(p.base, path)
	if err == nil {
		err = p.move(id)
	}
	p.noKey = err // no values from another key than the one named
	return err
}

func (p *batchCursor) readValue(result *BatchCommand) error {
	if err := p.may(sd.KeyQueryValue); err != nil {
		return err
	}
	v, err := p.tx.Value(p.id, result.Name)
	result.ValueType, result.Data = uint32(v.Type), v.Data
	return err
}

// noteBatch returns a function that records a batch for batch ports as part of its change. It
// reads the key's path before the update, because a path never changes and a read in the update
// would become a precondition. A deleted key gets no record, because the batch will fail.
func (c *call) noteBatch(base clusdb.KeyID, commands []BatchCommand) (func(tx *clusdb.Tx) error, error) {
	var path string
	err := c.view(func(tx *clusdb.Tx) (err error) {
		path, err = tx.Path(base)
		return err
	})
	if errors.Is(err, clusdb.ErrKeyDeleted) {
		return func(*clusdb.Tx) error { return nil }, nil
	}
	return func(tx *clusdb.Tx) error { return notify.RecordBatch(tx, path, commands) }, err
}
