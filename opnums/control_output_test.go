package opnums

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"testing"

	"clusd/failover/engine"
	"clusd/internal/api/output"
	"clusd/opnums/admin"
	"clusd/opnums/win32"
	"clusd/opnums/wire"
)

// The output of any node can be read through any node, with full access only.
func TestReadOutput(t *testing.T) {
	t.Parallel()
	w := newPair(t)
	for node, l := range map[int]*liveServer{1: w.live, 2: w.other} {
		l.db.OnAsked(engine.OutputServer(func(_ context.Context, id string, q output.Query) (output.Page, error) {
			if q.From.Segment == 0 {
				return output.Page{}, errors.New("the disk is gone")
			}
			return output.Page{Lines: []output.Line{{Text: fmt.Sprint(id, " at ", node)}}}, nil
		}))
	}
	_, r := w.onNode(w.down)
	id := w.nameOf(r)
	c := w.live.client(administrator())
	full := must[wire.OpenResourceOut](t, c, 8, wire.OpenResourceIn{ResourceName: id}).Resource
	read := func(query string) (page output.Page) {
		t.Helper()
		got := c.ctl(t, full, admin.ControlReadOutput, []byte(query), roomy)
		if err := json.Unmarshal(got.OutBuffer, &page); got.Status != 0 || err != nil {
			t.Fatalf("%v, %v", win32.Status(got.Status), err)
		}
		return page
	}
	if page := read(`{"from":{"segment":1}}`); len(page.Lines) != 1 || page.Lines[0].Text != id+" at 2" {
		t.Errorf("from the owner: %+v", page)
	}
	if page := read(`{}`); page.Problem != "the disk is gone" {
		t.Errorf("from a broken disk: %+v", page)
	}
	for _, query := range []string{`?`, `{"from":{"offset":-1}}`} {
		wantStatus(t, query, c.ctl(t, full, admin.ControlReadOutput, []byte(query), roomy).Status, win32.ErrInvalidParameter)
	}
	readOnly := must[wire.OpenResourceExOut](t, c, 120, wire.OpenResourceExIn{ResourceName: id, DesiredAccess: 1}).Resource
	wantStatus(t, "with Read", c.ctl(t, readOnly, admin.ControlReadOutput, nil, roomy).Status, win32.ErrAccessDenied)
}
