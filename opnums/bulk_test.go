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
		if problems := string(w.ask(t, cluster, control.CheckObjects, in)); strings.Contains(problems, "already used by resource") != (want != 0) {
			t.Errorf("%s: the problems are %s", device, problems)
		}
		wantStatus(t, device, w.ctl(t, cluster, control.CreateObjects, in, roomy).Status, want)
	}
}
