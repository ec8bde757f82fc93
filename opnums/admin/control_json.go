package admin

import (
	"encoding/json"

	"clusd/clusdb/registry"
	"clusd/internal/api/control"
	"clusd/opnums/win32"
)

// serve returns the row of a JSON code. describe words a request for the audit; it may be nil.
func serve[Request, Reply any](code control.JSON[Request, Reply], run func(*Session, Request) (Reply, error), describe func(*Request) string) controlRow {
	return serveRaw(code, func(x *controlOp, request Request) ([]byte, error) { return encoded(run(x.Session, request)) }, describe)
}

// serveList is like serve for a code without a request.
func serveList[Reply any](code control.JSON[control.None, Reply], run func(*Session) (Reply, error)) controlRow {
	return controlRow{code: code.Code, own: control.Row(code), run: none, then: func(x *controlOp) ([]byte, error) { return encoded(run(x.Session)) }}
}

// serveView is like serveList for a CPU-intensive code, which runs in a view.
func serveView[Reply any](code control.JSON[control.None, Reply], run func(*Session, *registry.Tx) (Reply, error)) controlRow {
	row := serveList(code, nil)
	row.then = func(x *controlOp) ([]byte, error) { return encoded(run(x.Session, x.tx)) }
	return row.inTurn()
}

// serveRaw is like serve for a handler that encodes its reply itself. No input is a zero request.
func serveRaw[Request, Reply any](code control.JSON[Request, Reply], run func(*controlOp, Request) ([]byte, error), describe func(*Request) string) controlRow {
	row := controlRow{code: code.Code, own: control.Row(code), run: none, then: func(x *controlOp) ([]byte, error) {
		var request Request
		if len(x.in) > 0 && json.Unmarshal(x.in, &request) != nil {
			return nil, refusef(win32.ErrInvalidParameter, "the input of control code %#08x is not the JSON that it takes", code.Code)
		}
		return run(x, request)
	}}
	if describe != nil {
		row.describe = describeJSON(describe)
	}
	return row
}

func encoded(reply any, err error) ([]byte, error) {
	if err != nil {
		return nil, err
	}
	return json.Marshal(reply)
}
