package postgres

import (
	"crypto/rand"
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strings"

	"clusd/internal/api/bulk"
)

// SurveyRequest is the input of control.SurveyPostgreSQL. It has the properties that say what an
// instance needs of its node. The server has filled in their defaults.
type SurveyRequest struct {
	Clone string `json:"clone"`
	Node  string `json:"node"` // the name of the node that is asked

	Port          uint32 `json:"port,omitempty"`
	DataDirectory string `json:"dataDirectory,omitempty"`
	BinDirectory  string `json:"binDirectory,omitempty"`
	User          string `json:"user,omitempty"`
	Adopt         string `json:"adopt,omitempty"`
	WALDirectory  string `json:"walDirectory,omitempty"`

	Address netip.Addr `json:"address,omitzero"` // of the database, if it gets one
}

// CreateRequest is the input of control.CreatePostgreSQL. Only Name and Address are required.
type CreateRequest struct {
	Name       string   `json:"name"`
	Address    string   `json:"address"`         // ADDRESS/PREFIX
	Allow      []string `json:"allow,omitempty"` // by default the network of Address, or with Adopt those of an earlier clone
	Adopt      string   `json:"adopt,omitempty"` // NODE:DIRECTORY
	Nodes      []string `json:"nodes,omitempty"` // by default all
	Port       uint32   `json:"port,omitempty"`
	Durability string   `json:"durability,omitempty"`
	// Password is that of Superuser. Without one, a new database gets a random password, and an
	// adopted one keeps its own.
	Password   string          `json:"password,omitempty"`
	Properties []bulk.Property `json:"properties,omitempty"` // further properties of the clone
	DryRun     bool            `json:"dryRun,omitempty"`
	// EmptyUnlogged accepts that the adoption empties the unlogged tables.
	EmptyUnlogged bool `json:"emptyUnlogged,omitempty"`

	CreateOptions
}

// CreateOptions are the fields of a CreateRequest that need control.CreateDatabase.
type CreateOptions struct {
	Database string `json:"database,omitempty"` // of an application
	Owner    string `json:"owner,omitempty"`
	// OwnerPassword is generated like CreateRequest.Password.
	OwnerPassword string   `json:"ownerPassword,omitempty"`
	TLS           string   `json:"tls,omitempty"`
	WALDirectory  string   `json:"walDirectory,omitempty"`
	Restore       *Restore `json:"restore,omitempty"`
}

// Restore says from which backups a new database is made. It has either From or Repository.
type Restore struct {
	From       string     `json:"from,omitempty"` // the clone whose repository and settings are taken
	Repository Repository `json:"repository,omitzero"`
	Time       string     `json:"time,omitempty"` // see ParseRestoreTarget
}

// Has reports whether Properties has one of some names.
func (r *CreateRequest) Has(names ...string) bool {
	return slices.ContainsFunc(r.Properties, func(p bulk.Property) bool {
		return slices.ContainsFunc(names, func(name string) bool { return strings.EqualFold(name, p.Name) })
	})
}

// GeneratePasswords fills in the passwords that a new database lacks, and returns those. The roles
// of an adopted or restored database keep theirs.
func (r *CreateRequest) GeneratePasswords() (superuser, owner string) {
	if r.Adopt != "" || r.Restore != nil || r.Has(PropAdopt, PropRestoreRepository) {
		return "", ""
	}
	if r.Password == "" && !r.Has(PropPassword) {
		superuser = rand.Text()
		r.Password = superuser
	}
	if (r.Database != "" || r.Has(PropDatabase)) && r.OwnerPassword == "" && !r.Has(PropOwnerPassword) {
		owner = rand.Text()
		r.OwnerPassword = owner
	}
	return superuser, owner
}

// CreateResult is the output of control.CreatePostgreSQL.
type CreateResult struct {
	Name    string `json:"name"`
	Address string `json:"address"` // without the prefix
	Port    uint32 `json:"port"`
	// Password is set if it was generated. No client can read it later.
	Password string `json:"password,omitempty"`
	Command  string `json:"command"` // connects to the database; a shell can run it
	// Unconfirmed names the node of an adopted directory that has belonged to a clone before.
	// Another node may have newer data, so the database waits until an administrator names its
	// primary.
	Unconfirmed string `json:"unconfirmed,omitempty"`
	Unlogged    bool   `json:"unlogged,omitempty"` // the adoption empties unlogged tables

	// These are like Password and Command, for the database of an application.
	Database      string `json:"database,omitempty"`
	Owner         string `json:"owner,omitempty"`
	OwnerPassword string `json:"ownerPassword,omitempty"`
	OwnerCommand  string `json:"ownerCommand,omitempty"`

	Warning string `json:"warning,omitempty"`
	// NotRestored has a clause for each thing that a restored database lacks of its original.
	NotRestored []string `json:"notRestored,omitempty"`
}

// AddressName returns the name of the resource that holds the address of a database.
func AddressName(clone string) string { return clone + "-address" }

var plainWord = regexp.MustCompile(`^[\w.:-]+$`)

func shellWord(text string) string {
	if plainWord.MatchString(text) {
		return text
	}
	return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'"
}

// SetPassword sets Password, which may be "", and derives Command.
func (r *CreateResult) SetPassword(password string) {
	r.Password, r.Command = password, r.psql(Superuser, password)
}

// SetOwnerPassword is SetPassword for the Owner, if there is a Database.
func (r *CreateResult) SetOwnerPassword(password string) {
	switch command := r.psql(r.Owner, password); {
	case r.Database == "":
	case plainWord.MatchString(r.Database):
		r.OwnerPassword, r.OwnerCommand = password, command+" -d "+r.Database
	default: // -d could take the name for a connection string
		r.OwnerPassword, r.OwnerCommand = password, "PGDATABASE="+shellWord(r.Database)+" "+command
	}
}

func (r *CreateResult) psql(role, password string) string {
	command := "psql -h " + r.Address
	if r.Port != DefaultPort {
		command += fmt.Sprint(" -p ", r.Port)
	}
	if password != "" {
		command = "PGPASSWORD=" + shellWord(password) + " " + command
	}
	return command + " -U " + shellWord(role)
}
