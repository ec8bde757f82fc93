package admin

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"

	"clusd/clusdb"
	"clusd/clusdb/registry"
	"clusd/failover/engine"
	"clusd/internal/api/control"
	"clusd/internal/api/output"
	"clusd/opnums/proplist"
	"clusd/opnums/win32"
)

// outputReader is an Engine that reads the output that nodes keep for resources.
type outputReader interface {
	ReadOutput(ctx context.Context, node uint32, resource string, q output.Query) (output.Page, error)
}

var _ outputReader = (*engine.Engine)(nil)

// ReadOutput returns a page of the output that a node keeps for a resource.
func (s *Session) ReadOutput(resource, node Object, q output.Query) (page output.Page, err error) {
	if err = s.requireAll(resource); err != nil {
		return page, err
	}
	data, err := json.Marshal(q)
	if err != nil {
		return page, err
	}
	if data, err = s.Control(ControlRequest{Target: resource, Node: &node, Code: ControlReadOutput, Input: data}); err != nil {
		return page, err
	}
	err = json.Unmarshal(data, &page)
	return page, err
}

// readOutput implements control.ReadOutput. Output may hold secrets, so it requires LevelAll.
func readOutput() controlRow {
	row := handledByType(anyType).at(control.ReadOutput, "")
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
			return nil, refusef(win32.ErrHostNodeNotAvailable, "the node that has this output of resource %q is down: start it, or ask another node", x.name)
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

// explainType implements control.ExplainType. It may run the type's file, so it requires LevelAll.
// Clients also send it before they refuse a property that the type seems to lack.
func explainType() controlRow {
	return controlRow{code: control.ExplainType, run: none, then: func(x *controlOp) ([]byte, error) {
		name, _ := proplist.Text(x.in) // no type has the empty name
		if err := x.RereadType(name); err != nil {
			return nil, err
		}
		why := ""
		if _, err := x.engine.FindType(name); err != nil && !errors.Is(err, engine.ErrUnknownType) && !errors.Is(err, win32.ErrNotSupported) {
			why = "on node " + x.nodeName + ", " + output.Escape(err.Error())
		}
		err := x.View(func(tx *registry.Tx) error {
			why = cmp.Or(why, x.suggestType(tx, name))
			return nil
		})
		return registry.EncodeSZ(why), err
	}}
}
