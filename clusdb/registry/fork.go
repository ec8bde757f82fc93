package registry

import (
	"clusd/clusdb/internal/store"
	"clusd/clusdb/pb"
)

// Fork carries out the changes of an update in memory only. It returns the next revision and its
// change. readLarge supplies the values that a revision does not hold in memory. Fork is for the
// creator of the transaction only.
func (tx *Tx) Fork(readLarge func(key []byte) ([]byte, error)) (*store.Revision, *Change, error) {
	change := &Change{Index: tx.Index() + 1}
	w := writer{tree: tree{txn: tx.rev.Begin()}, index: change.Index, version: tx.version, time: tx.now, change: change, paths: new(paths)}
	defer w.txn.Discard()
	for i, op := range tx.ops {
		code, err := w.op(op)
		if err != nil {
			return nil, nil, err
		}
		if code != pb.Code_CODE_OK {
			return nil, nil, &OpError{Op: i, Err: CodeError(code)}
		}
	}
	return w.txn.Fork(change.Index, readLarge), change, nil
}
