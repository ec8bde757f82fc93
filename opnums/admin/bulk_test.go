package admin

import (
	"encoding/json"
	"testing"

	"clusd/internal/api/bulk"
	"clusd/internal/api/control"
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
	for _, code := range []uint32{control.ListObjects.Code, control.CheckObjects.Code, control.CreateObjects.Code} {
		err := sendBulk(t, sessionOf(t, c, ordinaryUsers), code, create)
		wantError(t, "no access", err, win32.ErrAccessDenied)
		if err = sendBulk(t, sessionOf(t, c, backupOperators), code, create); code == control.CreateObjects.Code {
			wantError(t, "read access", err, win32.ErrAccessDenied)
		} else {
			succeed(t, err)
		}
	}
}

func FuzzBulk(f *testing.F) {
	f.Add([]byte(`{"groups":["Cluster Group"],"sets":true,"objects":[{"class":"group","name":"G"},{"class":"resource","name":"r","group":"G",` +
		`"type":"Physical Disk","properties":[{"name":"Device","private":true,"syntax":65539,"data":"YQAAAA=="}]}],` +
		`"checkpoints":[{"resource":"r","path":"/a"}],"startOrder":[{"class":"group set","name":"S","groups":["G"],"global":true}]}`))
	f.Fuzz(func(t *testing.T, in []byte) {
		s := sessionOf(t, newCluster(t), administrators)
		for _, code := range []uint32{control.ListObjects.Code, control.CheckObjects.Code, control.CreateObjects.Code, control.SetPossibleOwners.Code} {
			if out, err := s.Control(ControlRequest{Code: 0x07000000 | code, Input: in}); err == nil && !json.Valid(out) {
				t.Errorf("%#x: invalid output %q", code, out)
			}
		}
	})
}
