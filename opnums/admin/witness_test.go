package admin

import (
	"testing"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/internal/api/location"
	"clusd/opnums/property"
	"clusd/opnums/proplist"
	"clusd/opnums/win32"
)

func textProperties(pairs ...string) (list []proplist.Property) {
	for i := 0; i < len(pairs); i += 2 {
		list = append(list, proplist.One(pairs[i], proplist.SyntaxSZ, registry.EncodeSZ(pairs[i+1])))
	}
	return list
}

// A credential reads back empty, survives the return of that empty value, and ends with its resource.
func TestWitnessCredentials(t *testing.T) {
	t.Parallel()
	s := sessionOf(t, newCluster(t), administrators)
	group := newGroup(t, s, "g")
	r, err := s.CreateResource(group, "w", location.TypeCloud, 0)
	succeed(t, err)
	want := func(key, token location.Secret) {
		t.Helper()
		succeed(t, s.View(func(tx *registry.Tx) error {
			l, failed := locationOf(tx, &entry{id: r.ID, key: r.Key, kind: location.TypeCloud})
			if l.Key != key || l.Token != token {
				t.Errorf("key %s and token %s, want %s and %s", string(l.Key), string(l.Token), string(key), string(token))
			}
			return failed
		}))
	}
	succeed(t, s.SetProperties(r, property.Private, textProperties("AccountName", "shop", "primarykey", "a2V5")))
	list, err := s.Properties(r, property.Private, false)
	succeed(t, err)
	if got := registry.DecodeSZ(givenValue(list, propKey)); got != "" {
		t.Errorf("the key reads back as %q", got)
	}
	succeed(t, s.SetProperties(r, property.Private, list))
	want("a2V5", "")

	update := ControlRequest{Target: r, Code: 0x014020e6, Input: proplist.Append(nil, textProperties(propToken, "sv=1&sig=x"))}
	_, err = s.Control(update)
	succeed(t, err)
	want("", "sv=1&sig=x")
	update.Target = newResource(t, s, group, "other")
	_, err = s.Control(update)
	wantError(t, "update the token of another type", err, win32.ErrInvalidFunction)

	validate := ControlRequest{Target: Object{Class: schema.ClassResourceType, ID: location.TypeCloud}, Code: 0x020020e1, Input: proplist.Append(nil, nil)}
	_, err = s.Control(validate)
	wantError(t, "validate no credentials", err, win32.ErrInvalidParameter)
	_, err = sessionOf(t, s.Cluster, backupOperators).Control(validate)
	wantError(t, "validate with read access", err, win32.ErrAccessDenied)

	succeed(t, s.DeleteResource(r))
	succeed(t, s.View(func(tx *registry.Tx) error {
		secret, failed := tx.Secret(schema.CredentialName(r.ID, propToken))
		if secret != nil {
			t.Error("the token has outlived its resource")
		}
		return failed
	}))
}
