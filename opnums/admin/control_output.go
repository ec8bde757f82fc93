package admin

import (
	"context"
	"encoding/json"
	"errors"

	"clusd/clusdb"
	"clusd/clusdb/registry"
	"clusd/failover/engine"
	"clusd/internal/api/output"
	"clusd/opnums/proplist"
	"clusd/opnums/win32"
)

// Control codes that only clusd has, and that tell why a resource does not work.
const (
	// ControlReadOutput reads the output of a resource's programs on the node of the request, or on
	// the resource's owner. Its input and output are an output.Query and an output.Page in JSON.
	ControlReadOutput = 0x01a00481
	// ControlExplainType is a code of the cluster. Its input is the name of a resource type. The
	// output says why the answering node cannot use the file of that type, or is an empty string.
	ControlExplainType = 0x07200485
)

// outputReader is an Engine that reads the output that nodes keep for resources.
type outputReader interface {
	ReadOutput(ctx context.Context, node uint32, resource string, q output.Query) (output.Page, error)
}

var _ outputReader = (*engine.Engine)(nil)

// readOutput implements ControlReadOutput. Output may hold secrets, so it requires LevelAll. The row
// does not declare that, because a client that follows the output would then fill the audit log.
// Refusals are audited.
func readOutput() controlRow {
	row := handledByType(anyType).at(ControlReadOutput, "")
	findNode := row.run
	row.run = func(x *controlOp) ([]byte, error) {
		if err := x.require(clusdb.StateReadOnly, LevelAll, x.target); err != nil {
			return nil, err
		}
		return findNode(x)
	}
	row.then = func(x *controlOp) ([]byte, error) {
		var q output.Query
		if len(x.in) > 0 && json.Unmarshal(x.in, &q) != nil || q.From.Offset < 0 {
			return nil, win32.ErrInvalidParameter
		}
		reader, ok := x.engine.(outputReader)
		if !ok {
			return nil, win32.ErrNotSupported
		}
		page, err := reader.ReadOutput(x.ctx, x.host, x.id, q)
		switch {
		case errors.Is(err, clusdb.ErrNoAnswer):
			return nil, win32.ErrHostNodeNotAvailable
		case errors.Is(err, clusdb.ErrOldNodes):
			return nil, win32.ErrClusterIncompatibleVersions
		case x.ctx.Err() != nil, errors.Is(err, clusdb.ErrClosed):
			return nil, errors.Join(err, x.ctx.Err())
		case err != nil: // a status could not name the cause
			page = output.Page{Next: q.From, Problem: err.Error()}
		}
		return json.Marshal(page)
	}
	return row
}

// explainType implements ControlExplainType. It may run the type's file, so it requires LevelAll.
func explainType() controlRow {
	return controlRow{code: ControlExplainType, all: true, run: none, then: func(x *controlOp) ([]byte, error) {
		name, _ := proplist.Text(x.in) // no type has the empty name
		why := ""
		if _, err := x.engine.FindType(name); err != nil && !errors.Is(err, engine.ErrUnknownType) && !errors.Is(err, win32.ErrNotSupported) {
			why = "on node " + x.nodeName + ", " + output.Escape(err.Error())
		}
		return registry.EncodeSZ(why), nil
	}}
}
