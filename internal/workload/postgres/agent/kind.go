// Package agent implements the resource type PostgreSQL and the primary role of its clones. It
// runs the unmodified programs of PostgreSQL. The package rule has the rule that loses no
// commit, and ../DESIGN.md has its proof.
//
// An online instance runs one supervisor, which alone starts, promotes and repairs the server. Its
// goroutines end before Offline, Terminate or Close returns. The role may run in another resource
// host, so it reaches the supervisor through a socket and a file; see role.go.
//
// The supervisor's loop takes one step in each tick: found.go and restore.go make the first member,
// standby.go follows, heal.go repairs, and primary.go leads. promote.go and demote.go answer the
// role. replace.go restores or upgrades an existing database. Health checks, archiving, backups,
// trials of settings and inspections run beside the loop; see situation.go and the package task.
package agent

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"net/netip"
	"path/filepath"
	"slices"
	"strings"

	"clusd/internal/api/postgres"
	"clusd/internal/workload/postgres/backup"
	"clusd/resmon/types"
)

// Kind returns the type. It is not Contained, because the supervisor restarts a server that was
// killed.
func Kind() types.Kind {
	return types.Kind{Code: code{}, Info: types.Info{
		Name: postgres.Type, LooksAlive: types.DefaultLooksAlive, IsAlive: types.DefaultIsAlive,
		Suspendable: true, Promotable: true, Check: validate, Properties: slices.Concat([]types.Property{
			{Name: postgres.PropPort, Format: types.DWORD, Default: uint32(postgres.DefaultPort), Min: 1024, Max: math.MaxUint16},
			{Name: postgres.PropUser, Format: types.SZ, Default: postgres.DefaultUser},
			{Name: postgres.PropDurability, Format: types.SZ, Default: postgres.Available},
			types.Text(postgres.PropDataDirectory), types.Text(postgres.PropBinDirectory), types.Text(postgres.PropAdopt),
			types.List(postgres.PropAllow), types.List(postgres.PropParameters),
			types.List(postgres.PropAccessRules), types.Text(postgres.PropTLS), types.List(postgres.PropTLSNames), types.Text(postgres.PropTLSSecret),
			types.Text(postgres.PropDatabase), types.Text(postgres.PropOwner), types.Text(postgres.PropOwnerPassword),
			types.Text(postgres.PropPassword), types.Must(postgres.PropReplicationPassword),
		}, storageProperties, backupProperties),
	}}
}

type code struct{}

// config is the configuration of one instance.
type config struct {
	clone, node string // the node is in lower case
	port        int
	dir, bin    string
	user        string
	adopter     string // the node whose directory becomes the database, in lower case, or ""
	strict      bool
	allow       []netip.Prefix
	parameters  []postgres.Setting

	password, replicationPassword string

	rules       []string // lines of pg_hba.conf
	digest      string   // of the parameters and the rules
	tls         tlsConfig
	application application

	storage storageConfig
	backup  backup.Settings
}

func (c *config) adopts() bool { return c.adopter == c.node }

func validate(p types.Properties) error {
	_, err := parseConfig("any", "any", p)
	return err
}

// configOf returns the configuration of an instance.
func configOf(r types.Resource) (*config, error) {
	if r.Clone == nil || r.Clone.PromotedMax != 1 {
		return nil, &types.Failure{Retry: types.RetryNowhere, Err: errors.New("PostgreSQL runs only as a clone with one primary: use clusctl postgres create")}
	}
	return parseConfig(r.Clone.Name, r.Node, r.Properties)
}

func parseConfig(clone, node string, p types.Properties) (*config, error) {
	c := &config{
		clone: clone, node: strings.ToLower(node),
		port:     int(cmp.Or(p.Number(postgres.PropPort), postgres.DefaultPort)),
		dir:      filepath.Clean(cmp.Or(p.Text(postgres.PropDataDirectory), postgres.DefaultDirectory(clone))),
		bin:      p.Text(postgres.PropBinDirectory),
		user:     cmp.Or(p.Text(postgres.PropUser), postgres.DefaultUser),
		strict:   strings.EqualFold(p.Text(postgres.PropDurability), postgres.Strict),
		password: p.Text(postgres.PropPassword), replicationPassword: p.Text(postgres.PropReplicationPassword),
	}
	if err := postgres.CheckDirectory(c.dir); err != nil {
		return nil, propertyError(postgres.PropDataDirectory, err)
	}
	if c.bin != "" && !filepath.IsAbs(c.bin) {
		return nil, propertyError(postgres.PropBinDirectory, fmt.Errorf("%q is not an absolute path", c.bin))
	}
	if d := p.Text(postgres.PropDurability); d != "" && !c.strict && !strings.EqualFold(d, postgres.Available) {
		return nil, propertyError(postgres.PropDurability, fmt.Errorf("%q is neither %s nor %s", d, postgres.Available, postgres.Strict))
	}
	if text := p.Text(postgres.PropAdopt); text != "" {
		adopter, dir, err := postgres.ParseAdopt(text)
		if err != nil {
			return nil, propertyError(postgres.PropAdopt, err)
		}
		if c.adopter = strings.ToLower(adopter); c.adopts() {
			c.dir = dir
		}
	}
	var err error
	if c.allow, err = parseList(p, postgres.PropAllow, postgres.ParseAllow); err != nil {
		return nil, err
	}
	if c.parameters, err = parseList(p, postgres.PropParameters, postgres.ParseParameter); err != nil {
		return nil, err
	}
	if err = errors.Join(c.parseAccess(p), c.parseStorage(p), c.parseBackup(p)); err != nil {
		return nil, err
	}
	return c, nil
}

func (c *config) parseAccess(p types.Properties) (err error) {
	if c.rules, err = parseList(p, postgres.PropAccessRules, postgres.ParseAccessRule); err != nil {
		return err
	}
	c.digest = postgres.Digest(p.Texts(postgres.PropParameters), p.Texts(postgres.PropAccessRules))
	c.tls.secret = p.Text(postgres.PropTLSSecret)
	if c.tls.names, err = parseList(p, postgres.PropTLSNames, postgres.ParseTLSName); err != nil {
		return err
	}
	if c.tls.mode, err = postgres.ParseTLS(p.Text(postgres.PropTLS)); err != nil {
		return propertyError(postgres.PropTLS, err)
	}
	database, owner := p.Text(postgres.PropDatabase), p.Text(postgres.PropOwner)
	if database != "" {
		c.application = application{database, cmp.Or(owner, database), p.Text(postgres.PropOwnerPassword)}
	}
	return postgres.CheckApplication(database, owner)
}

func propertyError(name string, err error) error { return fmt.Errorf("property %s: %w", name, err) }

func parseList[T any](p types.Properties, name string, parse func(string) (T, error)) (list []T, err error) {
	texts := p.Texts(name)
	if len(texts) > postgres.MaxListed {
		return nil, propertyError(name, fmt.Errorf("it has %d entries: give at most %d", len(texts), postgres.MaxListed))
	}
	for _, text := range texts {
		entry, err := parse(text)
		if err != nil {
			return nil, propertyError(name, err)
		}
		list = append(list, entry)
	}
	return list, nil
}
