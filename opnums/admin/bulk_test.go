package admin

import (
	"encoding/json"
	"testing"

	"clusd/clusdb/schema"
	"clusd/internal/bulk"
	"clusd/opnums/win32"
)

func sendBulk(t *testing.T, s *Session, code uint32, request any) error {
	t.Helper()
	in, err := json.Marshal(request)
	succeed(t, err)
	_, err = s.Control(ControlRequest{Code: 0x07000000 | code, Input: in})
	return err
}

func TestBulkAccess(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	create := bulk.CreateRequest{Objects: []bulk.Object{{Ref: bulk.Ref{Class: bulk.ClassGroup, Name: "G"}}}}
	for _, code := range []uint32{bulk.List, bulk.Check, bulk.Create} {
		err := sendBulk(t, sessionOf(t, c, ordinaryUsers), code, create)
		wantError(t, "no access", err, win32.ErrAccessDenied)
		if err = sendBulk(t, sessionOf(t, c, backupOperators), code, create); code == bulk.Create {
			wantError(t, "read access", err, win32.ErrAccessDenied)
		} else {
			succeed(t, err)
		}
	}
}

// A request with a name that is taken or repeated creates nothing.
func TestBulkCreateIsAtomic(t *testing.T) {
	t.Parallel()
	s := sessionOf(t, newCluster(t), administrators)
	newGroup(t, s, "old")
	for _, second := range []string{"OLD", "NEW"} {
		err := sendBulk(t, s, bulk.Create, bulk.CreateRequest{Objects: []bulk.Object{
			{Ref: bulk.Ref{Class: bulk.ClassGroup, Name: "new"}}, {Ref: bulk.Ref{Class: bulk.ClassGroup, Name: second}},
		}})
		wantError(t, second, err, win32.ErrObjectAlreadyExists)
		_, err = s.Open(schema.ClassGroup, "new", LevelRead)
		wantError(t, "the first group", err, win32.ErrGroupNotFound)
	}
}
