package opnums

import (
	"bytes"
	"encoding/binary"
	"errors"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"

	"filippo.io/age"
	"github.com/rs/zerolog"

	"clusd/clusdb/archive"
	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/clusdb/sd"
	"clusd/opnums/admin"
	"clusd/opnums/proplist"
	"clusd/opnums/win32"
	"clusd/opnums/wire"
)

// openClusterAtBest opens the cluster with the highest level that the client has.
func (c *client) openClusterAtBest(t *testing.T) wire.HCluster {
	t.Helper()
	out := must[wire.OpenClusterExOut](t, c, 117, wire.OpenClusterExIn{DesiredAccess: uint32(sd.MaximumAllowed)})
	wantStatus(t, "open the cluster", out.Status, 0)
	return out.Cluster
}

func backupPart(id []byte, offset int) []byte {
	return binary.LittleEndian.AppendUint64(slices.Clone(id), uint64(offset))
}

// fetchBackup makes and reads an archive with the control codes.
func (c *client) fetchBackup(t *testing.T) *archive.Archive {
	t.Helper()
	h := c.openClusterAtBest(t)
	begun := c.ask(t, h, admin.ControlBeginBackup, nil)
	var data []byte
	for uint64(len(data)) < binary.LittleEndian.Uint64(begun[16:]) {
		out := c.ctl(t, h, admin.ControlReadBackup, backupPart(begun[:16], len(data)), 1<<20)
		if out.Status != 0 || len(out.OutBuffer) == 0 {
			t.Fatalf("read at %d: status %d", len(data), out.Status)
		}
		data = append(data, out.OutBuffer...)
	}
	c.ask(t, h, admin.ControlEndBackup, begun[:16])
	a, err := archive.Read(bytes.NewReader(data))
	if err != nil {
		t.Fatal(err)
	}
	return a
}

// A backup operator gets the whole database, in several parts, but neither its key nor a secret.
func TestBackupOperatorGetsNoKey(t *testing.T) {
	t.Parallel()
	s := newServer(t)
	adm, operator := s.client(administrator()), s.client(backupOperator())
	recovery, _ := age.GenerateX25519Identity()
	own, _ := age.GenerateX25519Identity()
	secret, noise := []byte("the password of a checkpoint"), make([]byte, registry.MaxValueSize)
	rand.NewChaCha8([32]byte{}).Read(noise)
	err := s.db.Update(t.Context(), registry.Who{}, func(tx *registry.Tx) error {
		return errors.Join(tx.SetSecret("test", secret), tx.SetValue(registry.Root, "Noise", registry.TypeBinary, noise))
	})
	key, keyErr := os.ReadFile(registry.SecretsFile(s.dir))
	if err = errors.Join(err, keyErr); err != nil {
		t.Fatal(err)
	}
	adm.ask(t, adm.openClusterAtBest(t), admin.ControlAddRecipient, proplist.AppendText(nil, recovery.Recipient().String()))

	h, named := operator.openClusterAtBest(t), proplist.AppendText(nil, own.Recipient().String())
	for _, code := range []uint32{admin.ControlAddRecipient, admin.ControlRemoveRecipient, admin.ControlListRecipients} {
		wantStatus(t, "recipients", operator.ctl(t, h, code, named, roomy).Status, win32.ErrAccessDenied)
	}
	wantStatus(t, "backup for a recipient", operator.ctl(t, h, admin.ControlBeginBackup, named, roomy).Status, win32.ErrInvalidParameter)
	a := operator.fetchBackup(t)
	for _, e := range a.Manifest.Members {
		for _, hidden := range [][]byte{key, secret, []byte("PRIVATE KEY"), []byte(recovery.Recipient().String())} {
			if bytes.Contains(a.Member(e.Name), hidden) {
				t.Errorf("%s contains %q", e.Name, hidden)
			}
		}
	}
	if _, err = a.Key(own); !errors.Is(err, archive.ErrNoKey) {
		t.Errorf("key for the operator: %v", err)
	}
	if got, recoverErr := a.Key(recovery); recoverErr != nil || !bytes.Equal(got, key) {
		t.Errorf("key for the recipient: %v", recoverErr)
	}
}

// Read access does not allow a backup. Backups and changes of recipients are audited.
func TestBackupAccessAndAudit(t *testing.T) {
	t.Parallel()
	s := newServer(t)
	d, err := sd.ParseSDDL("O:BAG:BAD:(A;;CCDC;;;BA)(A;;CC;;;AU)")
	if err != nil {
		t.Fatal(err)
	}
	raw, _ := d.Marshal()
	if err = s.db.Update(t.Context(), registry.Who{}, func(tx *registry.Tx) error {
		return tx.SetValue(registry.Root, schema.ValSecurity, registry.TypeBinary, raw)
	}); err != nil {
		t.Fatal(err)
	}
	var log bytes.Buffer
	s.iface.Handler.(*service).auditLog = zerolog.New(&log)
	wantAudit := func(outcome, action string) {
		t.Helper()
		if text := log.String(); strings.Count(text, "\n") != 1 || !strings.Contains(text, `"outcome":"`+outcome) || !strings.Contains(text, `"action":"`+action) {
			t.Errorf("want one line for %s, %s: %s", action, outcome, text)
		}
		log.Reset()
	}
	c := s.client(reader())
	wantStatus(t, "backup with Read", c.ctl(t, c.openClusterAtBest(t), admin.ControlBeginBackup, nil, roomy).Status, win32.ErrAccessDenied)
	wantAudit("denied", "back up")
	token, _ := sd.NewToken(reader().SID, reader().Groups...)
	if _, err = s.iface.Handler.(*service).cluster.Session(t.Context(), admin.Caller{Token: token}).Backup(); !errors.Is(err, win32.ErrAccessDenied) {
		t.Errorf("backup with Read, without RPC: %v", err)
	}
	s.client(backupOperator()).fetchBackup(t)
	wantAudit("done", "back up")
	c = s.client(administrator())
	id, _ := age.GenerateX25519Identity()
	c.ask(t, c.openClusterAtBest(t), admin.ControlAddRecipient, proplist.AppendText(nil, id.Recipient().String()))
	wantAudit("done", "add backup recipient")
	wantStatus(t, "a private key", c.ctl(t, c.openClusterAtBest(t), admin.ControlAddRecipient, proplist.AppendText(nil, id.String()), 0).Status, win32.ErrInvalidParameter)

	events, err := s.db.History(t.Context(), registry.HistoryFilter{Asked: true}, 2)
	if err != nil || len(events) != 2 || events[0].Who.Call != "AddBackupRecipient" || events[1].Who.Call != "Backup" || events[1].Who.User != "backup" {
		t.Errorf("history: %+v, %v", events, err)
	}
}

// A node holds a few archives, each for the account that asked for it.
func TestBackupDownloads(t *testing.T) {
	t.Parallel()
	s := newServer(t)
	c, other := s.client(backupOperator()), s.client(administrator())
	h := c.openClusterAtBest(t)
	var id []byte
	for range 4 {
		wantStatus(t, "no room for the ID", c.ctl(t, h, admin.ControlBeginBackup, nil, 23).Status, win32.ErrMoreData)
		id = c.ask(t, h, admin.ControlBeginBackup, nil)[:16]
	}
	wantStatus(t, "a fifth", c.ctl(t, h, admin.ControlBeginBackup, nil, roomy).Status, win32.ErrBusy)
	wantStatus(t, "read by another account", other.ctl(t, other.openClusterAtBest(t), admin.ControlReadBackup, backupPart(id, 0), roomy).Status, win32.ErrInvalidHandle)
	wantStatus(t, "beyond the end", c.ctl(t, h, admin.ControlReadBackup, backupPart(id, -1), roomy).Status, win32.ErrInvalidParameter)
	wantStatus(t, "no offset", c.ctl(t, h, admin.ControlReadBackup, id, roomy).Status, win32.ErrInvalidData)
	c.ask(t, h, admin.ControlEndBackup, id)
	wantStatus(t, "read after the end", c.ctl(t, h, admin.ControlReadBackup, backupPart(id, 0), roomy).Status, win32.ErrInvalidHandle)
	c.fetchBackup(t)
}

func TestBackupInProgressProperty(t *testing.T) {
	t.Parallel()
	s := newServer(t)
	c := s.client(administrator())
	h := c.openClusterAtBest(t)
	want := func(when string, value uint32) {
		t.Helper()
		const getCommon, getReadOnlyCommon = 0x07000059, 0x07000055
		for _, code := range []uint32{getCommon, getReadOnlyCommon} {
			list, err := proplist.Parse(c.ask(t, h, code, nil))
			if err != nil {
				t.Fatal(err)
			}
			for _, p := range list {
				if p.Name == "BackupInProgress" {
					if got := binary.LittleEndian.Uint32(p.Values[0].Data); got != value {
						t.Errorf("BackupInProgress is %d %s", got, when)
					}
					return
				}
			}
		}
		t.Error("the cluster has no BackupInProgress")
	}
	want("at first", 0)
	end, err := s.db.AnnounceBackup(t.Context(), "test")
	if err != nil {
		t.Fatal(err)
	}
	want("during a backup", 1)
	end()
	c.fetchBackup(t)
	want("afterwards", 0)
}
