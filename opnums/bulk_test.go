package opnums

import (
	"encoding/json"
	"strings"
	"testing"

	"clusd/clusdb/registry"
	"clusd/internal/api/bulk"
	"clusd/internal/api/control"
	"clusd/opnums/admin"
	"clusd/opnums/proplist"
	"clusd/opnums/win32"
	"clusd/opnums/wire"
)

// A resource that does not exist yet may not claim the disk of a running one either.
func TestClaimOfPlannedResource(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	running := w.makeResource(t, w.group(), "A", admin.TypePhysicalDisk)
	wantStatus(t, "first", w.ctl(t, running, 0x01400086, private("Device=LABEL=x", "MountPoint=/srv"), 0).Status, 0)
	w.online(running)
	cluster := openAllObjects(t, w.client).cluster
	for device, want := range map[string]win32.Status{"LABEL=x": win32.ErrInvalidParameter, "LABEL=y": 0} {
		disk := bulk.Object{Ref: bulk.Ref{Class: bulk.ClassResource, Name: device}, Group: device, Type: admin.TypePhysicalDisk}
		for name, value := range map[string]string{"Device": device, "MountPoint": "/mnt/" + device} {
			disk.Properties = append(disk.Properties, bulk.Property{Name: name, Private: true, Syntax: proplist.SyntaxSZ, Data: registry.EncodeSZ(value)})
		}
		in, err := json.Marshal(bulk.CreateRequest{Objects: []bulk.Object{{Ref: bulk.Ref{Class: bulk.ClassGroup, Name: device}}, disk}})
		if err != nil {
			t.Fatal(err)
		}
		if problems := string(w.ask(t, cluster, control.CheckObjects.Code, in)); strings.Contains(problems, "already used by resource") != (want != 0) {
			t.Errorf("%s: the problems are %s", device, problems)
		}
		wantStatus(t, device, w.ctl(t, cluster, control.CreateObjects.Code, in, roomy).Status, want)
	}
}

// A client repeats a call that returns ERROR_MORE_DATA, so a stored change must not return it.
func TestStoredChangeNeedsNoBuffer(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	cluster := openAllObjects(t, w.client).cluster
	in := []byte(`{"objects":[{"class":"group","name":"New"}]}`)
	if got := w.ctl(t, cluster, control.CreateGroups.Code, in, 0); got.Status != 0 || got.BytesReturned != 0 || got.Required != 1 {
		t.Errorf("got %+v", got)
	}
	wantStatus(t, "again", w.ctl(t, cluster, control.CreateGroups.Code, in, 0).Status, win32.ErrObjectAlreadyExists)
}

func TestSetPossibleOwnersIsAllOrNothing(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	r := w.makeResource(t, w.group(), "R", "Generic Service")
	w.online(r)
	w.live.addNode(t, "SPARE1")
	w.live.addNode(t, "SPARE2")
	cluster := openAllObjects(t, w.client).cluster
	for _, c := range []struct {
		nodes  string
		status win32.Status
		want   string
	}{
		{`"spare1","` + testNode + `"`, 0, testNode + " SPARE1"},
		{`"SPARE2"`, win32.ErrInvalidState, testNode + " SPARE1"},
		{`"` + testNode + `","SPARE2","None"`, win32.ErrClusterNodeNotFound, testNode + " SPARE1"},
		{``, win32.ErrInvalidParameter, testNode + " SPARE1"},
		{`"` + testNode + `","SPARE2"`, 0, testNode + " SPARE2"},
	} {
		wantStatus(t, c.nodes, w.ctl(t, cluster, control.SetPossibleOwners.Code, []byte(`{"name":"R","owners":[`+c.nodes+`]}`), roomy).Status, c.status)
		owners := must[wire.CreateResEnumOut](t, w.client, 22, wire.CreateResEnumIn{Resource: r, Type: admin.EnumPossibleOwners})
		if got := strings.Join(names(owners.Enum), " "); got != c.want {
			t.Errorf("after %s the owners are %s", c.nodes, got)
		}
	}
}
