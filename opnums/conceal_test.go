package opnums

import (
	"bytes"
	"testing"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/opnums/admin"
	"clusd/opnums/notify"
	"clusd/opnums/proplist"
	"clusd/opnums/win32"
	"clusd/opnums/wire"
)

const planted = "Pl4nted-marker"

// plantedWorld is a group and a resource with planted as a secret and as several passwords.
type plantedWorld struct {
	admin    *client
	group    wire.HGroup
	resource wire.HRes
	path     string // of the resource's key Parameters
}

func plant(t *testing.T) *plantedWorld {
	t.Helper()
	s := newServer(t)
	s.setSecurity(t, "O:BAG:BAD:(A;;CCDC;;;BA)(A;;CC;;;"+reader().SID+")")
	w := &plantedWorld{admin: s.client(administrator())}
	w.group = w.admin.newGroup(t, "G")
	w.resource = w.admin.makeResource(t, w.group, "db", "Generic Application")
	w.path = `Resources\` + must[wire.GetResourceIDOut](t, w.admin, 14, wire.GetResourceIDIn{Resource: w.resource}).ID + `\Parameters`
	w.admin.ask(t, w.resource, 0x01400086, proplist.Append(nil, []proplist.Property{
		proplist.One("Environment.Login", proplist.SyntaxSecret, registry.EncodeSZ(planted)),
		proplist.One("password", proplist.SyntaxSZ, registry.EncodeSZ(planted)),
		proplist.One("token", proplist.SyntaxBinary, registry.EncodeSZ(planted)),
		proplist.One("Environment", proplist.SyntaxMultiSZ, registry.EncodeMultiSZ([]string{"A=1", "PGPASSWORD=" + planted})),
	}))
	return w
}

func (w *plantedWorld) open(t *testing.T, c *client, path string) wire.HKey {
	t.Helper()
	root := must[wire.GetRootKeyOut](t, c, 28, wire.GetRootKeyIn{DesiredAccess: 0x20019}).Key
	out := must[wire.OpenKeyOut](t, c, 30, wire.OpenKeyIn{Key: root, SubKey: path, DesiredAccess: 0x20019})
	wantStatus(t, "open "+path, out.Status, 0)
	return out.Key
}

// fetch returns what a client gets by each way of reading, while the administrator writes.
func (w *plantedWorld) fetch(t *testing.T, c *client) map[string][]byte {
	t.Helper()
	got, k := map[string][]byte{}, w.open(t, c, w.path)
	r := must[wire.OpenResourceExOut](t, c, 120, wire.OpenResourceExIn{ResourceName: "db", DesiredAccess: 0x80000000}).Resource
	for code := range admin.Controls(schema.ClassResource) {
		if code&admin.ControlModifies == 0 {
			got["control codes"] = append(got["control codes"], c.ctl(t, r, code, nil, 1<<16).OutBuffer...)
		}
	}
	got["QueryValue"] = query(t, c, k, "password", 100).Data
	size := must[wire.QueryInfoKeyOut](t, c, 38, wire.QueryInfoKeyIn{Key: k}).MaxValueLen
	for i := range uint32(3) {
		out := must[wire.EnumValueOut](t, c, 36, wire.EnumValueIn{Key: k, Index: i, DataSize: size})
		wantStatus(t, "enumerate with the reported size", out.Status, 0)
		got["EnumValue"] = append(got["EnumValue"], out.Data...)
	}
	read, _ := readBatch(t, c, k, BatchCommand{Type: BatchReadValue, Name: "token"}, BatchCommand{Type: BatchReadValue, Name: "Environment"})
	got["read batch"] = AppendBatch(nil, read)

	batches := must[wire.CreateBatchPortOut](t, c, 114, wire.CreateBatchPortIn{Key: w.open(t, c, "Resources")}).BatchPort
	execute(t, w.admin, w.open(t, w.admin, w.path), BatchCommand{Type: BatchSetValue, ValueType: 1, Name: "password", Data: registry.EncodeSZ(planted)})
	got["batch port"] = must[wire.GetBatchNotificationOut](t, c, 115, wire.GetBatchNotificationIn{BatchPort: batches}).Data

	port := c.port2(t)
	cluster := must[wire.OpenClusterExOut](t, c, 117, wire.OpenClusterExIn{DesiredAccess: 0x80000000}).Cluster
	wantStatus(t, "add a filter", must[wire.AddNotifyV2Out](t, c, 138, wire.AddNotifyV2In{
		Notify: port, Object: wire.HGeneric(cluster), Version: 2,
		Filter: wire.NotifyFilter{ObjectType: uint32(notify.TypeGroup), FilterFlags: notify.V2GroupPrivate},
	}).Status, 0)
	w.admin.ask(t, w.group, 0x03400086, proplist.Append(nil, []proplist.Property{proplist.One("password", proplist.SyntaxSZ, registry.EncodeSZ(planted+c.id.User))}))
	got["event"] = c.get2(t, port, notify.V2GroupPrivate).Data.Buffer
	return got
}

func hasPlanted(data []byte) bool {
	return bytes.Contains(data, bytes.TrimSuffix(registry.EncodeSZ(planted), []byte{0, 0}))
}

// The administrator's results show that each way does return values.
func TestReadersGetNoPasswords(t *testing.T) {
	t.Parallel()
	w := plant(t)
	for _, c := range []*client{w.admin, w.admin.client(reader())} {
		for way, data := range w.fetch(t, c) {
			if hasPlanted(data) != (c == w.admin) {
				t.Errorf("%s by %s: %q", c.id.User, way, data)
			}
		}
	}
}

func TestRawWritesOfSecrets(t *testing.T) {
	t.Parallel()
	w := plant(t)
	k := w.open(t, w.admin, w.path)
	wantStatus(t, "a secret", set(t, w.admin, k, "environment.login", 1, registry.EncodeSZ("x")), win32.ErrInvalidParameter)
	wantStatus(t, "a placeholder", set(t, w.admin, k, "password", 1, registry.EncodeSZ("(hidden)")), win32.ErrInvalidParameter)
	markers := w.open(t, w.admin, w.path[:len(w.path)-len("Parameters")]+"Secrets")
	wantStatus(t, "a marker", execute(t, w.admin, markers, deleteCommand("Environment.Login")).Status, win32.ErrInvalidParameter)
	witness := w.admin.makeResource(t, w.group, "witness", "File Share Witness")
	k = w.open(t, w.admin, `Resources\`+must[wire.GetResourceIDOut](t, w.admin, 14, wire.GetResourceIDIn{Resource: witness}).ID+`\Parameters`)
	wantStatus(t, "a secret of the type", set(t, w.admin, k, "Password", 1, registry.EncodeSZ("x")), win32.ErrInvalidParameter)
}
