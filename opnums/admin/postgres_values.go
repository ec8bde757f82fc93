package admin

import (
	"cmp"
	"errors"
	"maps"
	"slices"
	"strconv"
	"strings"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/clusdb/sd"
	"clusd/internal/api/bulk"
	"clusd/internal/api/clones"
	"clusd/internal/api/postgres"
	"clusd/internal/cluster/claimindex"
	"clusd/internal/cluster/clonestore"
	"clusd/opnums/property"
	"clusd/opnums/proplist"
	"clusd/opnums/win32"
)

// This file reads the private properties of a database.

// databaseValues holds them by folded name.
type databaseValues map[string]registry.Value

func (v databaseValues) text(name string) string {
	value := v[registry.FoldName(name)]
	return claimindex.Text(value.Type, value.Data)
}

func (v databaseValues) list(name string) []string {
	return registry.DecodeMultiSZ(v[registry.FoldName(name)].Data)
}

// number returns 0 for a property that is not set.
func (v databaseValues) number(name string) uint32 {
	n, _ := strconv.ParseUint(v.text(name), 10, 32)
	return uint32(n)
}

func (v databaseValues) backupConfig() (postgres.BackupConfig, error) {
	config, err := postgres.ParseBackupConfig(v.text)
	if err != nil {
		return config, refusef(win32.ErrInvalidParameter, "%v", err)
	}
	return config, nil
}

// databaseValuesOf returns the properties after some are stored. key is that of a template or an
// instance, or 0.
func databaseValuesOf(tx *registry.Tx, key registry.KeyID, list []property.Assignment) (databaseValues, error) {
	defaults, err := optionalKey(tx, schema.KeyResourceTypes, postgres.Type, schema.KeyParameters)
	if err != nil {
		return nil, err
	}
	return mergedValues(&property.Object{Tx: tx, Key: key, TypeParameters: defaults}, list)
}

// optionalKey returns the key at a path, or 0 if there is none.
func optionalKey(tx *registry.Tx, parts ...string) (registry.KeyID, error) {
	key, err := tx.OpenKey(registry.Root, strings.Join(parts, `\`))
	if errors.Is(err, registry.ErrNotFound) {
		return 0, nil
	}
	return key, err
}

// valuesWithKeys is databaseValuesOf for a clone, with the keys of its repositories.
func valuesWithKeys(tx *registry.Tx, clone string, list []property.Assignment) (databaseValues, error) {
	template, err := cloneTemplate(tx, clone, postgres.Type)
	var keys []property.Assignment
	for _, name := range postgres.RepositorySecrets {
		text, failed := template.asOwner().Value(tx, name)
		if err = cmp.Or(err, failed); text != "" {
			keys = append(keys, property.Assignment{Name: name, Type: registry.TypeSZ, Data: registry.EncodeSZ(text)})
		}
	}
	if err != nil {
		return nil, err
	}
	return databaseValuesOf(tx, template.key, append(keys, list...))
}

// openDatabase returns a clone of type PostgreSQL with its properties and keys, if the access list
// of those properties lets the caller read them.
func (s *Session) openDatabase(tx *registry.Tx, name string) (*clonestore.Clone, databaseValues, error) {
	c, err := findClone(tx, name)
	if err != nil {
		return nil, nil, err
	}
	if err = clones.RequireDatabase(c.Name, c.Type); err != nil {
		return nil, nil, err
	}
	key, err := optionalKey(tx, clonestore.KeyClones, c.Name, clonestore.KeyTemplate, schema.KeyParameters)
	if open, failed := s.keyAllows(tx, key, sd.KeyQueryValue); !open || err != nil {
		return nil, nil, cmp.Or(err, failed, refusef(win32.ErrAccessDenied, "the access list of its registry key Parameters excludes this account"))
	}
	values, err := valuesWithKeys(tx, c.Name, nil)
	return c, values, err
}

// otherDatabases returns the properties of all databases but one, by name.
func otherDatabases(tx *registry.Tx, except string) (map[string]databaseValues, error) {
	all, err := clonestore.List(tx)
	others := map[string]databaseValues{}
	for _, c := range all {
		if postgres.IsType(c.Type) && !registry.SameName(c.Name, except) {
			template, failed := cloneTemplate(tx, c.Name, c.Type)
			values, unread := databaseValuesOf(tx, template.key, nil)
			others[c.Name], err = values, cmp.Or(err, failed, unread)
		}
	}
	return others, err
}

// listProperty returns a private property that is a list. An empty one resets it.
func listProperty(name string, items []string) bulk.Property {
	if len(items) == 0 {
		return privateProperty(name, proplist.SyntaxMultiSZ, nil)
	}
	return privateProperty(name, proplist.SyntaxMultiSZ, registry.EncodeMultiSZ(items))
}

// givenTexts returns a private property for each text that is not empty.
func givenTexts(texts map[string]string) (list []bulk.Property, err error) {
	for _, name := range slices.Sorted(maps.Keys(texts)) {
		if strings.ContainsRune(texts[name], 0) {
			return nil, refusef(win32.ErrInvalidParameter, "%s must not contain the character NUL", name)
		}
		if texts[name] != "" {
			list = append(list, textProperty(name, texts[name]))
		}
	}
	return list, nil
}

// repositoryTexts returns the properties of a repository for one use.
func repositoryTexts(use string, r postgres.Repository) map[string]string {
	return map[string]string{
		use + postgres.FieldRepository: r.Location, use + postgres.FieldEndpoint: r.Endpoint, use + postgres.FieldRegion: r.Region,
		use + postgres.FieldCA: r.CA, use + postgres.FieldAccessKey: r.AccessKey, use + postgres.FieldSecretKey: r.SecretKey,
		use + postgres.FieldPassphrase: r.Passphrase,
	}
}
