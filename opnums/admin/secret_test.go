package admin

import (
	"bytes"
	"encoding/json"
	"errors"
	"strings"
	"testing"

	"clusd/clusdb/archive"
	"clusd/clusdb/pb"
	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/internal/api/bulk"
	"clusd/internal/api/clones"
	"clusd/internal/cluster/secrets"
	"clusd/internal/text/redact"
	"clusd/opnums/property"
	"clusd/opnums/proplist"
	"clusd/opnums/win32"
)

const variable = "Environment.Login"

func secretProperty(name, value string) []proplist.Property {
	return []proplist.Property{proplist.One(name, proplist.SyntaxSecret, registry.EncodeSZ(value))}
}

// wantSecret checks what the programs of a resource get for variable.
func wantSecret(t *testing.T, s *Session, r Object, want string) {
	t.Helper()
	got := map[string]any{variable: ""}
	succeed(t, s.View(func(tx *registry.Tx) error {
		_, err := secrets.Owner{Key: r.Key, ID: r.ID}.AddTo(tx, got)
		return err
	}))
	if got[variable] != want {
		t.Errorf("the secret is %q, want %q", got[variable], want)
	}
}

func wantNoRecords(t *testing.T, s *Session) {
	t.Helper()
	succeed(t, s.View(func(tx *registry.Tx) error {
		names, err := tx.SecretNames(schema.CredentialPrefix)
		if len(names) > 0 {
			t.Errorf("records are left: %q", names)
		}
		return err
	}))
}

func TestSecretProperty(t *testing.T) {
	t.Parallel()
	s := sessionOf(t, newCluster(t), administrators)
	g := newGroup(t, s, "web")
	r := newResource(t, s, g, "app")
	set := func(list []proplist.Property) error { return s.SetProperties(r, property.Private, list) }
	wantError(t, "a property that the cluster reads", set(secretProperty("CommandLine", "/bin/x")), win32.ErrInvalidParameter)
	wantError(t, "no variable", set(secretProperty("Environment.A=B", "x")), win32.ErrInvalidParameter)
	wantError(t, "an empty secret", set(secretProperty(variable, "")), win32.ErrInvalidParameter)
	wantError(t, "of a group", s.SetProperties(g, property.Private, secretProperty("Login", "x")), win32.ErrInvalidParameter)

	succeed(t, set(textProperties(variable, "in the clear")))
	succeed(t, set(secretProperty(variable, "first")))
	list, err := s.Properties(r, property.Private, false)
	succeed(t, err)
	if text := registry.DecodeSZ(givenValue(list, variable)); text != "" {
		t.Errorf("the secret reads back as %q", text)
	}
	succeed(t, set(list))
	wantSecret(t, s, r, "first")
	succeed(t, set(textProperties(strings.ToUpper(variable), "second"))) // it stays a secret
	wantSecret(t, s, r, "second")
	wantError(t, "a number", set([]proplist.Property{proplist.One(variable, proplist.SyntaxDWord, registry.EncodeDWord(1))}), win32.ErrInvalidData)
	if concealed, failed := s.Concealed(r); len(concealed) != 1 || concealed[0].Reason != bulk.Secret {
		t.Errorf("concealed: %v, %v", concealed, failed)
	}
	succeed(t, set([]proplist.Property{proplist.One(variable, proplist.SyntaxSecret, nil)}))
	wantSecret(t, s, r, "")
	succeed(t, set(secretProperty(variable, "third")))
	succeed(t, s.DeleteResource(r))
	wantNoRecords(t, s)
}

func TestSecretWaitsForUpgrade(t *testing.T) {
	t.Parallel()
	s := sessionOf(t, newCluster(t), administrators)
	r := newResource(t, s, newGroup(t, s, "web"), "app")
	succeed(t, s.Update(func(tx *registry.Tx) error {
		return tx.SetMember(&pb.Member{Copy: 99, Node: 2, Version: registry.SecretsVersion - 1})
	}))
	if err := s.SetProperties(r, property.Private, secretProperty(variable, "x")); err == nil || !strings.Contains(err.Error(), "upgrade them first") {
		t.Errorf("got %v", err)
	}
	wantNoRecords(t, s)
}

// The encrypted secret in a backup can be given to a recreated resource.
func TestSecretFromBackup(t *testing.T) {
	t.Parallel()
	s := sessionOf(t, newCluster(t), administrators)
	g := newGroup(t, s, "web")
	old := newResource(t, s, g, "app")
	succeed(t, s.SetProperties(old, property.Private, secretProperty(variable, "saved")))
	backup, err := s.Backup()
	succeed(t, errors.Join(err, s.DeleteResource(old)))
	a, err := archive.Read(bytes.NewReader(backup.Data))
	succeed(t, err)
	records, err := a.Secrets()
	succeed(t, err)
	r := newResource(t, s, g, "app")
	restore := func(owner string) error {
		data, failed := json.Marshal(bulk.Sealed{Owner: owner, Name: variable, Data: records[registry.FoldName(old.ID+`\`+variable)]})
		succeed(t, failed)
		return s.SetProperties(r, property.Private, []proplist.Property{proplist.One(variable, proplist.SyntaxSealed, data)})
	}
	wantError(t, "the record of another owner", restore(r.ID), win32.ErrInvalidParameter)
	succeed(t, restore(old.ID))
	wantSecret(t, s, r, "saved")
}

func TestSecretOfClone(t *testing.T) {
	t.Parallel()
	s := sessionOf(t, newCluster(t), administrators)
	for verb, value := range []string{"first", "second"} {
		succeed(t, s.ChangeClone(clones.Change{
			Verb: []clones.Verb{clones.Create, clones.Update}[verb], Name: "app", Type: "Generic Application",
			Properties: []bulk.Property{{Name: variable, Private: true, Syntax: proplist.SyntaxSecret, Data: registry.EncodeSZ(value)}},
		}))
		instance, err := s.Open(schema.ClassResource, "app-NODE1", LevelAll)
		succeed(t, err)
		wantSecret(t, s, instance, value)
	}
	succeed(t, s.ChangeClone(clones.Change{Verb: clones.Delete, Name: "app"}))
	wantNoRecords(t, s)
}

// What a reader sees of a password, written back by an administrator, changes nothing.
func TestHiddenWrittenBack(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	s, reader := sessionOf(t, c, administrators), sessionOf(t, c, backupOperators)
	r := newResource(t, s, newGroup(t, s, "web"), "app")
	succeed(t, s.SetProperties(r, property.Private, textProperties("passwd", "hunter2", "passwd_script", "/bin/x", "CommandLine", "/bin/db --token=abc")))
	seen, err := reader.Properties(r, property.Private, false)
	succeed(t, errors.Join(err, s.SetProperties(r, property.Private, seen)))
	stored, err := s.Properties(r, property.Private, false)
	succeed(t, err)
	for name, want := range map[string][2]string{
		"passwd": {redact.Hidden, "hunter2"}, "passwd_script": {"/bin/x", "/bin/x"}, "CommandLine": {"/bin/db --token=(hidden)", "/bin/db --token=abc"},
	} {
		if got := [2]string{registry.DecodeSZ(givenValue(seen, name)), registry.DecodeSZ(givenValue(stored, name))}; got != want {
			t.Errorf("%s: the reader and the administrator get %q, want %q", name, got, want)
		}
	}
	succeed(t, s.SetProperties(r, property.Private, textProperties("Remark", "the share (hidden)")))
	for _, edited := range [][]proplist.Property{textProperties("CommandLine", "/bin/db -v --token=(hidden)"), textProperties("password", redact.Hidden)} {
		wantError(t, edited[0].Name, s.SetProperties(r, property.Private, edited), win32.ErrInvalidParameter)
	}
}
